/** The text of `lab faults`. Pure. */
import { FAULTS } from "./catalogue.ts";

/** One paragraph for each fault, with its description and parameters. */
export function describeFaults(): string {
  const paragraphs = Object.entries(FAULTS).map(([name, { description, lasting, parameters, required }]) => {
    const requiredKeys: readonly string[] = required;
    const lines = Object.entries(parameters).map(([key, parameter]) => {
      const notes = [
        requiredKeys.includes(key) ? "required" : "",
        parameter.enum === undefined ? "" : `one of ${parameter.enum.join(", ")}`,
        parameter.default === undefined ? "" : `default ${parameter.default}`,
      ].filter((note) => note !== "");
      return `    ${key}: ${parameter.description}${notes.length > 0 ? ` (${notes.join("; ")})` : ""}`;
    });
    return [`${name}${lasting ? "" : " (one-shot)"}`, `  ${description}`, ...lines, ""].join("\n");
  });
  return paragraphs.join("\n");
}
