/** Markdown for the generated pages. */

export function page(title: string, source: string, ...parts: readonly string[]): string {
  return `${[`# ${title}`, `<!-- Generated from ${source}: ${UPDATE} -->`, ...parts].join("\n\n")}\n`;
}

/** The command that regenerates the pages. */
export const UPDATE = "UPDATE_GOLDEN=1 node scripts/test.mjs unit test/repo/checks -- reference";

export function table(head: readonly string[], rows: readonly (readonly string[])[]): string {
  const line = (cells: readonly string[]) =>
    `| ${cells.map((cell) => cell.replaceAll("|", "\\|").replaceAll("\n", " ")).join(" | ")} |`;
  return [line(head), `|${"---|".repeat(head.length)}`, ...rows.map(line)].join("\n");
}

export function code(text: string | undefined): string {
  return text === undefined || text === "" ? "" : `\`${text}\``;
}
