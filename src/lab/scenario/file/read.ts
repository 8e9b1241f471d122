/** Parses and validates a scenario file. */

import { printable } from "../../../text/index.ts";
import { LabError } from "../../errors.ts";
import { SCENARIO_SCHEMA, type ScenarioFile } from "./schema.ts";
import { falseSpaces, readSource } from "./source.ts";
import { validate } from "./validate.ts";
import { pathText, Violation } from "./violation.ts";

/** An invalid scenario file. The message has one line for each violation. */
export class ScenarioFileError extends LabError {
  readonly violations: readonly Violation[];

  constructor(file: string, violations: readonly Violation[], lineOf: (violation: Violation) => number) {
    const lines = violations
      .map((violation) => ({ line: lineOf(violation), text: formatViolation(violation) }))
      .sort((a, b) => a.line - b.line)
      .map(({ line, text }) => `  ${file}:${line}: ${text}`);
    const count = violations.length === 1 ? "1 error" : `${violations.length} errors`;
    super("scenario", [`cannot use ${file}: ${count}`, ...lines].map(printable).join("\n"));
    this.violations = violations;
  }
}

/**
 * @param file the file's name, for messages
 * @param check further checks, run only if the file matches the schema
 * @throws ScenarioFileError
 */
export function readScenarioFile(
  file: string,
  text: string,
  check: (scenario: ScenarioFile) => readonly Violation[],
): ScenarioFile {
  const source = sourceOf(file, text);
  const lineOf = (violation: Violation): number => violation.line ?? source.lineOf(violation.path);
  const scenario = source.value as ScenarioFile;
  const invalid = validate(SCENARIO_SCHEMA, scenario);
  const violations = invalid.length > 0 ? invalid : check(scenario);
  if (violations.length > 0) throw new ScenarioFileError(file, [...falseSpaces(text), ...violations], lineOf);
  return scenario;
}

function sourceOf(file: string, text: string): ReturnType<typeof readSource> {
  try {
    return readSource(text);
  } catch (error) {
    if (error instanceof Violation) throw new ScenarioFileError(file, [error], () => error.line ?? 1);
    throw error;
  }
}

function formatViolation({ path, message }: Violation): string {
  return path.length === 0 ? `the file ${message}` : `${pathText(path)} ${message}`;
}
