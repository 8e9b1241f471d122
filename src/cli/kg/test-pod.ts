import { hostname } from "node:os";
import { serveTestPod } from "../../connectivity/pod/index.ts";
import { stopSignal } from "../../runtime/index.ts";
import { defineCommand } from "../framework/command.ts";
import { EXIT } from "../framework/errors.ts";

export const testPod = defineCommand({
  name: "test-pod",
  summary: "Run as one of the pods of kgctl connectivity test",
  usage: "",
  flags: {},
  async run() {
    const stop = await serveTestPod({ name: hostname() });
    await stopSignal().finally(stop);
    return EXIT.ok;
  },
});
