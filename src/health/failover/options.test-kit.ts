import type { FailoverOptions } from "./types.ts";

/** The defaults of `--failover-timeout` and `--failover-hold`. */
export const DEFAULT_FAILOVER_OPTIONS: FailoverOptions = { timeoutMs: 500, holdMs: 30_000 };
