/** Parses and validates a scenario file. */
import { LabError } from "../../errors.ts";
import { mistakesOf } from "./check.ts";
import { Mistake, pathText } from "./mistake.ts";
import { SCENARIO_SCHEMA, type ScenarioFile } from "./schema.ts";
import { readSource } from "./source.ts";

/** An invalid scenario file. The message has one line for each violation. */
export class ScenarioFileError extends LabError {
  readonly mistakes: readonly Mistake[];

  constructor(file: string, mistakes: readonly Mistake[], lineOf: (mistake: Mistake) => number) {
    const lines = mistakes
      .map((mistake) => ({ line: lineOf(mistake), text: mistakeText(mistake) }))
      .sort((a, b) => a.line - b.line)
      .map(({ line, text }) => `  ${file}:${line}: ${text}`);
    const count = mistakes.length === 1 ? "1 error" : `${mistakes.length} errors`;
    super("scenario", [`cannot use ${file}: ${count}`, ...lines].join("\n"));
    this.mistakes = mistakes;
  }
}

/**
 * @param file the file's name, for messages
 * @param validate further checks, run only if the file matches the schema
 * @throws ScenarioFileError
 */
export function readScenarioFile(
  file: string,
  text: string,
  judge: (scenario: ScenarioFile) => readonly Mistake[],
): ScenarioFile {
  const source = sourceOf(file, text);
  const lineOf = (mistake: Mistake): number => mistake.line ?? source.lineOf(mistake.path);
  const mistakes = mistakesOf(SCENARIO_SCHEMA, source.value);
  if (mistakes.length > 0) throw new ScenarioFileError(file, mistakes, lineOf);
  const scenario = source.value as ScenarioFile;
  const further = judge(scenario);
  if (further.length > 0) throw new ScenarioFileError(file, further, lineOf);
  return scenario;
}

function sourceOf(file: string, text: string): ReturnType<typeof readSource> {
  try {
    return readSource(text);
  } catch (error) {
    if (error instanceof Mistake) throw new ScenarioFileError(file, [error], () => error.line ?? 1);
    throw error;
  }
}

function mistakeText({ path, message }: Mistake): string {
  return path.length === 0 ? `the file ${message}` : `${pathText(path)} ${message}`;
}
