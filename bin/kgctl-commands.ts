import { runMain } from "../src/cli/framework/command.ts";
import { runKgctl } from "../src/cli/kgctl/index.ts";
import { errorStack, errorText } from "../src/runtime/index.ts";

runMain("kgctl", runKgctl, (error) =>
  process.env.KGCTL_DEBUG
    ? errorStack(error)
    : `${errorText(error)}; please report it, with the output of the same command under KGCTL_DEBUG=1`,
);
