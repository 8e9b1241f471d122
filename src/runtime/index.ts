/** Infrastructure that every controller shares: time, retries, scheduling and shutdown. */
export * from "./backoff.ts";
export * from "./clock.ts";
export * from "./errors.ts";
export * from "./lifecycle.ts";
export * from "./semaphore.ts";
export * from "./slices.ts";
export * from "./suggest.ts";
export * from "./work-queue.ts";
