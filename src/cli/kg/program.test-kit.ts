/** Runs `kg` in the test's process. */

import { capturedIo } from "../framework/io.test-kit.ts";
import { KG_COMMANDS } from "./index.ts";
import { runKg } from "./program.ts";

export const TWO_LOCATIONS = "docs/examples/two-places.yaml";
export const BEHIND_NAT = "docs/examples/behind-nat.yaml";
export const MISTAKES = "docs/examples/mistakes.yaml";

/** Captures the output and supplies standard input. Files are read from disk. */
export async function kg(args: readonly string[], standardInput: string | Buffer = "") {
  const { io, output } = capturedIo({ stdin: standardInput });
  const status = await runKg(KG_COMMANDS, args, io);
  return { status, stdout: output.stdout, stderr: output.stderr };
}
