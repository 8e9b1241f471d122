import { runMain } from "../src/cli/framework/command.ts";
import { runGraphviz } from "../src/cli/graphviz/index.ts";

runMain("graphviz", runGraphviz);
