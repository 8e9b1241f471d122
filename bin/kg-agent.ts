/** The commands of `kg` that run on every node. */
import { runMain, version } from "../src/cli/framework/command.ts";
import { agent } from "../src/cli/kg/agent.ts";
import { cleanUp } from "../src/cli/kg/clean-up.ts";
import { installCni } from "../src/cli/kg/install-cni.ts";
import { runKg } from "../src/cli/kg/program.ts";
import { tunnel } from "../src/cli/kg/tunnel.ts";

runMain("kg", (args, io) => runKg([agent, tunnel, cleanUp, installCni, version], args, io));
