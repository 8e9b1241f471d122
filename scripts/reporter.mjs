// A node:test reporter that prints one line per finished test: `pass`, or else `fail`, `skip` or `todo`
// followed by the test's location, name and error.
export default async function* report(events) {
  for await (const { type, data } of events) {
    if (type !== "test:pass" && type !== "test:fail") continue;
    if (isSuiteSummary(type, data)) continue;
    const result = outcome(type, data);
    yield result === "pass" ? "pass\n" : `${result} ${location(data)}${data.name}${reason(data)}\n`;
  }
}

/**
 * A suite's event only repeats its tests' results, unless the suite itself failed, for example by throwing.
 */
function isSuiteSummary(type, { details }) {
  if (details?.type !== "suite") return false;
  return type === "test:pass" || details.error?.failureType === "subtestsFailed";
}

function outcome(type, data) {
  if (data.skip !== undefined) return "skip";
  if (data.todo !== undefined) return "todo";
  return type === "test:pass" ? "pass" : "fail";
}

function location({ file, line }) {
  return file === undefined ? "" : `${file.split("/").slice(-2).join("/")}:${line} `;
}

/** The error message, truncated and on one line. */
function reason({ details }) {
  const error = details?.error?.cause ?? details?.error;
  if (error === undefined) return "";
  return `: ${oneLine(error.message ?? error).slice(0, 1500)}${commandResult(error)}`;
}

/** The message of a failed command has only its standard error, but checks print their verdict to standard output. */
function commandResult({ stdout, signal, status, code }) {
  if (stdout === undefined) return "";
  const ending = ` | ended with ${signal ?? status ?? code}`;
  return stdout?.length > 0 ? `${ending} after: ${oneLine(stdout).slice(-1000)}` : ending;
}

function oneLine(text) {
  return String(text)
    .trim()
    .replaceAll(/\s*\n\s*/g, " | ");
}
