import type { Command } from "../framework/command.ts";
import { ACTIONS } from "./actions.ts";
import { COMMANDS, type CommandName } from "./commands.ts";

export function loadKgctlCommands(): Promise<Command[]> {
  const names = Object.keys(COMMANDS) as CommandName[];
  return Promise.all(
    names.map(async (name) => ({ ...(await ACTIONS[name]()), name, summary: COMMANDS[name] })),
  );
}
