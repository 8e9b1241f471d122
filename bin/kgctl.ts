/** kgctl: what an administrator does with meshes, from outside. */

import { kgctl, processIo } from "../src/cli/index.ts";
import { errorStack } from "../src/runtime/index.ts";

// Node.js would print the source line first, which in a bundle is all of it.
process.on("uncaughtException", (fault) => {
  process.stderr.write(`kgctl: fault of the program: ${errorStack(fault)}\n`);
  process.exit(1);
});

kgctl(process.argv.slice(2), processIo()).then((exitCode) => {
  // Not process.exit: what was written to a pipe has to arrive first. A loss of output that was noticed before stays a failure.
  process.exitCode ||= exitCode;
});
