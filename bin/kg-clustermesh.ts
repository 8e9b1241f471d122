/** The bundle for `kg clustermesh`. */
import { runMain } from "../src/cli/framework/command.ts";
import { clustermesh } from "../src/cli/kg/clustermesh.ts";
import { runKg } from "../src/cli/kg/program.ts";

runMain("kg", (args, io) => runKg([clustermesh], args, io));
