/** A scenario file from disk or standard input, read and judged. */
import { createReadStream } from "node:fs";
import { LabError } from "../errors.ts";
import { planOf, type RunPlan, readScenarioFile, unfitParts } from "../scenario/file/index.ts";

/** A scenario of 250 hosts with every key has some 200 kB. */
const MOST_BYTES = 1_000_000;

/** @throws ScenarioFileError for its mistakes, LabError when it cannot be read */
export async function readPlan(file: string): Promise<RunPlan> {
  return planOf(readScenarioFile(file, await textOf(file), unfitParts));
}

async function textOf(file: string): Promise<string> {
  try {
    return await textWithin(file === "-" ? process.stdin : createReadStream(file));
  } catch (cause) {
    const reason = cause instanceof Error ? cause.message : String(cause);
    throw new LabError("scenario", `cannot read ${file}: ${reason}`, { cause });
  }
}

/** Stops reading where it is too much: a device or a pipe may have no end. */
async function textWithin(source: AsyncIterable<Buffer>): Promise<string> {
  const parts: Buffer[] = [];
  let length = 0;
  for await (const part of source) {
    length += part.length;
    if (length > MOST_BYTES) throw new RangeError(`it is longer than ${MOST_BYTES} bytes`);
    parts.push(part);
  }
  return Buffer.concat(parts).toString();
}
