/** In-memory drivers for tests and benchmarks. They need no root, and pass the same compliance suites. */
export { createMemoryFirewall } from "./memory-firewall.ts";
export { createMemoryHost, type MemoryHost } from "./memory-host.ts";
