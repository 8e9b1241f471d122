/** Runs `kg` in the test's process. */
import { processIo } from "../framework/io.ts";
import { KG_COMMANDS } from "./index.ts";
import { runKg } from "./program.ts";

export const TWO_LOCATIONS = "docs/examples/two-places.yaml";
export const BEHIND_NAT = "docs/examples/behind-nat.yaml";
export const MISTAKES = "docs/examples/mistakes.yaml";

const REAL = processIo();

/** Captures the output and supplies standard input. Files are read from disk. */
export async function kg(args: readonly string[], standardInput: string | Buffer = "") {
  const output = { stdout: "", stderr: "" };
  const status = await runKg(KG_COMMANDS, args, {
    ...REAL,
    stdout: (text) => {
      output.stdout += text;
    },
    stderr: (text) => {
      output.stderr += text;
    },
    readBytes: async (path, limit) =>
      path === "-" ? Buffer.from(standardInput) : REAL.readBytes(path, limit),
  });
  return { status, ...output };
}
