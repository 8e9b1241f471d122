/** What shell completion offers for kg. */
import type { Command } from "../framework/command.ts";
import { type Candidates, choices, completeWith, completionAction } from "../framework/completion.ts";
import { visibleFlags } from "../framework/flags.ts";

export const completion: Command = {
  ...completionAction("kg", "commands and flags"),
  name: "completion",
  summary: "Print a shell completion script",
};

export function complete(args: readonly string[], commands: readonly Command[]): Promise<string[]> {
  return completeWith(args, (typed, current): Candidates => {
    const line = typed.map((word) => `${word} `).join("");
    const command = commands.findLast(({ name }) => name === "" || line.startsWith(`${name} `));
    const flags = visibleFlags(command?.flags ?? {});
    const pending = flags.find(
      ({ name, short, value }) => value && [`--${name}`, `-${short}`].includes(typed.at(-1) ?? ""),
    );
    if (pending !== undefined) return pending.value === "FILE" ? "files" : choices(pending);
    if (current.startsWith("-")) return flags.map(({ name, help }) => [`--${name}`, help]);
    const words = command?.operands?.[0]?.complete;
    if (typeof words === "object") return words.map((word) => [word]);
    return commands
      .filter(({ name }) => name !== "" && name.startsWith(line) && !name.includes(" ", line.length))
      .map(({ name, summary }) => [name.slice(line.length), summary]);
  });
}
