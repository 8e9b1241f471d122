export { exportService } from "./export.ts";
export { list } from "./list.ts";
export { unexport } from "./unexport.ts";
