/** Page for the values of the charts, from the comments and defaults in their values.yaml. */
import { readFileSync } from "node:fs";
import { load } from "js-yaml";
import { code, page, table } from "./markdown.ts";

const CHARTS = { kilomesh: "The mesh", clustermesh: "The controller of clusters" } as const;

export function valuesPage(): string {
  return page(
    "Values of the charts",
    "charts/*/values.yaml",
    "Helm refuses a value that is not listed here, or of another form. A parent chart may also pass `global` and `enabled`.",
    ...Object.entries(CHARTS).flatMap(([chart, title]) => chartParts(chart, title)),
  );
}

function chartParts(chart: string, title: string): string[] {
  const file = `charts/${chart}/values.yaml`;
  const schema = JSON.parse(readFileSync(`charts/${chart}/values.schema.json`, "utf8"));
  const rows = valueRows(readFileSync(file, "utf8"), schema);
  return [
    `## ${title}`,
    `The chart \`charts/${chart}\`; as a file: [values.yaml](../../${file}).`,
    table(["value", "meaning"], rows),
  ];
}

interface Schema {
  readonly properties?: Readonly<Record<string, Schema>>;
}

/** A key that others stand below, with the words above it that no row has yet. */
interface Group {
  readonly indent: number;
  readonly name: string;
}

/** One row for each value. Words above a group belong to the first value in it. */
function valueRows(text: string, schema: Schema): string[][] {
  const values = load(text);
  const rows: string[][] = [];
  let groups: Group[] = [];
  let comments: string[] = [];
  for (const line of text.split("\n")) {
    const comment = /^ *# ?(.*)$/.exec(line)?.[1];
    const [, blanks = "", name] = /^( *)([A-Za-z]\w*):/.exec(line) ?? [];
    if (comment !== undefined) comments.push(comment);
    else if (line === "") comments = [];
    if (name === undefined) continue;
    groups = groups.filter(({ indent }) => indent < blanks.length);
    const path = [...groups.map((group) => group.name), name];
    const own = schemaAt(schema, path);
    if (own === undefined) continue;
    if (own.properties !== undefined) {
      groups.push({ indent: blanks.length, name });
      continue;
    }
    const initial = code(JSON.stringify(valueAt(values, path)));
    rows.push([code(path.join(".")), `${meaningOf(comments)} (default ${initial})`]);
    comments = [];
  }
  return rows;
}

/** Undefined for what lies inside of a value. */
function schemaAt(schema: Schema, path: readonly string[]): Schema | undefined {
  return path.reduce<Schema | undefined>((found, name) => found?.properties?.[name], schema);
}

function valueAt(values: unknown, path: readonly string[]): unknown {
  return path.reduce((value, name) => (value as Readonly<Record<string, unknown>>)[name], values);
}

/** What is set in by two blanks is an example. */
function meaningOf(comments: readonly string[]): string {
  return comments.map((line) => (line.startsWith("  ") ? code(line.trim()) : line)).join(" ");
}
