/** The standard `process_*` metrics of Prometheus clients, and the heap size under prom-client's name. */
import { readdirSync } from "node:fs";
import type { Registry } from "./registry.ts";

/** The values are read at each scrape. */
export function addProcessMetrics(registry: Registry): void {
  const cpu = registry.counter({
    name: "process_cpu_seconds_total",
    help: "Total user and system CPU time spent in seconds.",
  });
  const memory = registry.gauge({
    name: "process_resident_memory_bytes",
    help: "Resident memory size in bytes.",
  });
  const heap = registry.gauge({
    name: "nodejs_heap_size_used_bytes",
    help: "Used JavaScript heap size in bytes.",
  });
  const start = registry.gauge({
    name: "process_start_time_seconds",
    help: "Start time of the process in Unix seconds.",
  });
  const files = registry.gauge({ name: "process_open_fds", help: "Number of open file descriptors." });
  start.set(Date.now() / 1000 - process.uptime());
  let counted = 0;
  registry.beforeRender(() => {
    const { user, system } = process.cpuUsage();
    const seconds = (user + system) / 1e6;
    cpu.add(seconds - counted);
    counted = seconds;
    const { rss, heapUsed } = process.memoryUsage();
    memory.set(rss);
    heap.set(heapUsed);
  });
  registry.beforeRender(() => files.set(openFiles()));
}

/** Subtracts the descriptor that the listing itself uses. */
function openFiles(): number {
  return readdirSync("/proc/self/fd").length - 1;
}
