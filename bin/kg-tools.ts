import { runMain } from "../src/cli/framework/command.ts";
import { KG_COMMANDS } from "../src/cli/kg/index.ts";
import { runKg } from "../src/cli/kg/program.ts";

runMain("kg", (args, io) => runKg(KG_COMMANDS, args, io));
