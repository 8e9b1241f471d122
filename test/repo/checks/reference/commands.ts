/** Finds shell commands in the code blocks and inline code of Markdown. */

/** Returns the words of each command. Pipelines are split, and placeholders are kept. */
export function commandsIn(markdown: string): string[][] {
  const inline = [...markdown.replaceAll(/```[\s\S]*?```/g, "").matchAll(/`([^`]+)`/g)].map(
    ([, text = ""]) => text,
  );
  return [...blockLines(markdown), ...inline].flatMap(commandsOf);
}

/** The lines of fenced and indented blocks, with continuation lines joined. */
function blockLines(markdown: string): string[] {
  const fenced = [...markdown.matchAll(/^ *```[^\n]*\n([\s\S]*?)^ *```/gm)].map(([, text = ""]) => text);
  const indented = markdown.split("\n").filter((line) => line.startsWith("    "));
  return [...fenced, indented.join("\n")].flatMap((text) => text.replaceAll(/\\\n\s*/g, "").split("\n"));
}

function commandsOf(line: string): string[][] {
  const typed = line
    .trim()
    .replace(/^\$ /, "")
    .replace(/\s+#\s.*$/, "")
    .replaceAll(/'[^']*'/g, "TEXT");
  return typed
    .split(/\s*(?:\||&&|;|<|>|\s&(?:\s|$))\s*/)
    .map((command) => command.replace(/^bin\//, "").split(/\s+/))
    .filter(([name]) => name !== "");
}
