/** Pieces of Markdown for pages that are made of the code. */

/** A page, with where it comes from; that line is not shown. */
export function page(title: string, source: string, ...parts: readonly string[]): string {
  return `${[`# ${title}`, `<!-- Made of ${source}: ${UPDATE} -->`, ...parts].join("\n\n")}\n`;
}

/** How to write the pages anew. */
export const UPDATE = "UPDATE_GOLDEN=1 node scripts/test.mjs house test/repo/checks -- reference";

/** A table; a bar inside of a cell is no border. */
export function table(head: readonly string[], rows: readonly (readonly string[])[]): string {
  const line = (cells: readonly string[]) =>
    `| ${cells.map((cell) => cell.replaceAll("|", "\\|").replaceAll("\n", " ")).join(" | ")} |`;
  return [line(head), `|${"---|".repeat(head.length)}`, ...rows.map(line)].join("\n");
}

/** As code; nothing for nothing. */
export function code(text: string | undefined): string {
  return text === undefined || text === "" ? "" : `\`${text}\``;
}
