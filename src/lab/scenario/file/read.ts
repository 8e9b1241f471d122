/** A scenario file read: text into what the schema describes, or all its mistakes at once. */
import { LabError } from "../../errors.ts";
import { mistakesOf } from "./check.ts";
import { Mistake, pathText } from "./mistake.ts";
import { SCENARIO_SCHEMA, type ScenarioFile } from "./schema.ts";
import { readSource } from "./source.ts";

/** A scenario file that cannot be used. The message has a line for each mistake. */
export class ScenarioFileError extends LabError {
  readonly mistakes: readonly Mistake[];

  constructor(file: string, mistakes: readonly Mistake[], lineOf: (mistake: Mistake) => number) {
    const lines = mistakes
      .map((mistake) => ({ line: lineOf(mistake), text: mistakeText(mistake) }))
      .sort((a, b) => a.line - b.line)
      .map(({ line, text }) => `  ${file}:${line}: ${text}`);
    super("scenario", [`cannot use ${file}: ${count(mistakes.length)}`, ...lines].join("\n"));
    this.mistakes = mistakes;
  }
}

/**
 * Reads a scenario file.
 * @param file its name, for messages
 * @param judge finds what is wrong beyond the form; asked only when the form is right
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

function count(mistakes: number): string {
  return mistakes === 1 ? "one mistake" : `${mistakes} mistakes`;
}
