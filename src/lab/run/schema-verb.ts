/** The verb `lab schema`: prints what is published. */
import { SCENARIO_SCHEMA } from "../scenario/file/index.ts";
import { REPORT_SCHEMA } from "./report-schema.ts";

const SCHEMAS: Readonly<Record<string, object>> = { scenario: SCENARIO_SCHEMA, report: REPORT_SCHEMA };

const SCHEMA_HELP = `Usage:
  lab schema [scenario|report]

prints the JSON schema of scenario files, or of what lab run -o json prints (default scenario)
`;

/** Prints a schema. Resolves to the exit status. */
export async function schemaVerb(args: readonly string[]): Promise<number> {
  const [name = "scenario"] = args;
  if (name === "--help" || name === "-h") {
    process.stdout.write(SCHEMA_HELP);
    return 0;
  }
  const schema = SCHEMAS[name];
  if (schema === undefined || args.length > 1) {
    console.error(`lab: cannot print a schema: there are scenario and report, not ${args.join(" ")}`);
    return 2;
  }
  process.stdout.write(schemaText(schema));
  return 0;
}

/** As the published files have it. */
export function schemaText(schema: object): string {
  return `${JSON.stringify(schema, undefined, 2)}\n`;
}
