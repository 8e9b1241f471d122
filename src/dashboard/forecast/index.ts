/** Forecasts the failure of a node, by planning the mesh with and without it. This folder is pure. */
export { failNode } from "./failure.ts";
export { forecastFailure } from "./forecast.ts";
