/** The bundle for `kg webhook`. */
import { runMain } from "../src/cli/framework/command.ts";
import { runKg } from "../src/cli/kg/program.ts";
import { webhook } from "../src/cli/kg/webhook.ts";

runMain("kg", (args, io) => runKg([webhook], args, io));
