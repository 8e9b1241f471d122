import { runMain } from "../src/cli/framework/command.ts";
import { runKgctl } from "../src/cli/kgctl/index.ts";
import { errorMessage, errorStack } from "../src/runtime/index.ts";

runMain("kgctl", runKgctl, (error) =>
  process.env.KGCTL_DEBUG
    ? errorStack(error)
    : `${errorMessage(error)}; please report it, with the output of the same command under KGCTL_DEBUG=1`,
);
