import { runMain } from "../src/cli/framework/command.ts";
import { runKgctl } from "../src/cli/kgctl/index.ts";

runMain("kgctl", runKgctl);
