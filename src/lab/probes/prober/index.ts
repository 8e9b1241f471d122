/** A prober is a small process at each end of a path. It pings, transfers and fetches on request. */
export { Prober } from "./client.ts";
export { readPing } from "./path-probe.ts";
export { runProber } from "./prober.ts";
