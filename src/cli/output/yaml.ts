/** YAML output. */
import { DEFAULT_SCALAR_STYLE_RULES, type DumpOptions, dump, SCALAR_STYLE, type ScalarLayout } from "js-yaml";
import { printable } from "../../text/index.ts";
import { linesOf } from "../framework/lines.ts";

export function yamlLines(value: unknown, options: DumpOptions = {}): string[] {
  const scalarStyleRules = [quoteUnprintable, ...Object.values(DEFAULT_SCALAR_STYLE_RULES)];
  return linesOf(dump(value, { ...options, scalarStyleRules }));
}

/** Output is escaped, and YAML reads escapes only between double quotes. */
function quoteUnprintable(layout: ScalarLayout): void {
  if (printable(layout.node.value) !== layout.node.value) layout.style = SCALAR_STYLE.DOUBLE_QUOTED;
}
