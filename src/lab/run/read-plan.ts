/** Loads a scenario file from disk, or from standard input for `-`. */
import { createReadStream } from "node:fs";
import { errorMessage } from "../../runtime/index.ts";
import { LabError } from "../errors.ts";
import { checkConsistency, planOf, type RunPlan, readScenarioFile } from "../scenario/file/index.ts";

/** A scenario with 250 fully specified hosts is about 200 kB. */
const MAX_BYTES = 1_000_000;

/** @throws ScenarioFileError if the file is invalid, and LabError if it cannot be read */
export async function readPlan(file: string): Promise<RunPlan> {
  return planOf(readScenarioFile(file, await textOf(file), checkConsistency));
}

async function textOf(file: string): Promise<string> {
  try {
    return await readLimited(file === "-" ? process.stdin : createReadStream(file));
  } catch (cause) {
    throw new LabError("scenario", `cannot read ${file}: ${errorMessage(cause)}`, { cause });
  }
}

/** Enforces the size limit while reading, because a device or pipe may never end. */
async function readLimited(source: AsyncIterable<Buffer>): Promise<string> {
  const parts: Buffer[] = [];
  let length = 0;
  for await (const part of source) {
    length += part.length;
    if (length > MAX_BYTES) throw new RangeError(`it is longer than ${MAX_BYTES} bytes`);
    parts.push(part);
  }
  return Buffer.concat(parts).toString();
}
