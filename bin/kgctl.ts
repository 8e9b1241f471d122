/** `kgctl`: prints the list of commands itself, because parsing their bundle takes as long as starting Node.js. */
import { createRequire } from "node:module";
import { runMain } from "../src/cli/framework/command.ts";

if (["", "-h", "--help", "help", "--version"].includes(process.argv.slice(2).join(" ")))
  runMain("kgctl", async (args, io) => (await import("../src/cli/kgctl/program.ts")).runProgram(args, io));
else createRequire(__filename)("./kgctl-commands.cjs");
