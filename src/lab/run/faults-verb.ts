/** The verb `lab faults`: which there are, with their parameters, from the table that makes them. */
import { FAULTS } from "../faults/index.ts";

/** Prints all faults. Resolves to the exit status. */
export async function faultsVerb(args: readonly string[]): Promise<number> {
  if (args.length > 0) {
    console.error("lab: cannot print faults: no arguments are known (lab faults prints all)");
    return 2;
  }
  process.stdout.write(faultsText());
  return 0;
}

/** A paragraph for each fault: its name, what it does, its parameters. */
export function faultsText(): string {
  const paragraphs = Object.entries(FAULTS).map(
    ([name, { description: about, lasting: lasts, parameters, required }]) => {
      const needed: readonly string[] = required;
      const lines = Object.entries(parameters).map(([key, { description, enum: words, default: usual }]) => {
        const notes = [
          needed.includes(key) ? "required" : "",
          words === undefined ? "" : `one of ${words.join(", ")}`,
          usual === undefined ? "" : `default ${usual}`,
        ].filter((note) => note !== "");
        return `    ${key}: ${description}${notes.length > 0 ? ` (${notes.join("; ")})` : ""}`;
      });
      return [`${name}${lasts ? "" : " (an instant)"}`, `  ${about}`, ...lines, ""].join("\n");
    },
  );
  return paragraphs.join("\n");
}
