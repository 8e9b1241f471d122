// @moved
export { STALE_AFTER_SECONDS as FRESH_SECONDS } from "../../health/index.ts";
