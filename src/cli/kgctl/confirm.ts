/** Lets the user see what a command would change, and decline. */
import { booleanFlag } from "../framework/flag-types.ts";
import type { Io } from "../framework/io.ts";

export const YES_FLAG = booleanFlag({ name: "yes", default: false, help: "Do not ask for confirmation" });

/** The end of the input counts as no. */
export async function confirm(io: Io): Promise<boolean> {
  io.print("Continue? [y/N] ", "");
  const isConfirmed = /^y(es)?$/i.test((await io.line()).trim());
  if (!isConfirmed) io.print("Nothing was changed.");
  return isConfirmed;
}
