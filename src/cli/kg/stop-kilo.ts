import { rmSync, writeFileSync } from "node:fs";
import { stopKilo as stop } from "../../migration/index.ts";
import { every, stopSignal, systemClock } from "../../runtime/index.ts";
import { defineCommand } from "../framework/command.ts";
import { EXIT } from "../framework/errors.ts";
import { durationFlag, optionalFlag } from "../framework/flag-types.ts";

export const stopKilo = defineCommand({
  name: "stop-kilo",
  summary: "Stop Kilo's agent on this node without its cleanup",
  usage: "[FLAGS]",
  description:
    "Freezes Kilo's process, and kills it as soon as something sends it SIGTERM, so that its routes, rules and annotations remain. If no SIGTERM arrives in time, or if this command is interrupted, resumes Kilo and exits with 1. Needs root, and the PID and network namespaces of the host. `kgctl migrate nodes` runs it in a pod.",
  flags: {
    // Kilo checks in every 30 s, and the other nodes drop it after 60 s.
    timeout: durationFlag({ name: "timeout", default: "25s", help: "How long Kilo may stay frozen" }),
    readyFile: optionalFlag({
      name: "ready-file",
      value: "FILE",
      help: "For a pod: keep this file while Kilo is frozen or gone, and do not exit before SIGTERM",
    }),
  },
  async run({ timeout, readyFile }, io) {
    const interrupt = new AbortController();
    const interrupted = stopSignal().then(() => interrupt.abort());
    // A closed terminal must not leave Kilo frozen.
    process.once("SIGHUP", () => interrupt.abort());
    if (readyFile !== undefined) rmSync(readyFile, { force: true });
    const isStopped = await stop({
      timeoutMs: timeout,
      signal: interrupt.signal,
      print: io.print,
      onFrozen: () => readyFile !== undefined && writeFileSync(readyFile, ""),
    });
    if (readyFile !== undefined) {
      if (!isStopped) rmSync(readyFile, { force: true });
      // If this exited, the kubelet would restart it and freeze Kilo again. Only a timer keeps Node.js alive.
      await interrupted.finally(every(systemClock, 3_600_000, () => {}));
    }
    return isStopped ? EXIT.ok : EXIT.failed;
  },
});
