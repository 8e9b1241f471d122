import { runMain } from "../src/cli/framework/command.ts";
import { asksForCompletion } from "../src/cli/framework/completion.ts";
import { complete } from "../src/cli/kg/completion.ts";
import { KG_COMMANDS } from "../src/cli/kg/index.ts";
import { runKg } from "../src/cli/kg/program.ts";

runMain("kg", async (args, io) => {
  if (!asksForCompletion(args)) return runKg(KG_COMMANDS, args, io);
  io.print(await complete(args, KG_COMMANDS));
  return 0;
});
