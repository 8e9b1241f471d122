/** Expands the values of `-f` into files, as kubectl does. */
import { existsSync, readdirSync, statSync } from "node:fs";
import { join } from "node:path";
import { fileErrorReason, InputError } from "../../runtime/index.ts";
import { UsageError } from "../framework/errors.ts";
import { booleanFlag } from "../framework/flag-types.ts";

export const RECURSIVE_FLAG = booleanFlag({
  name: "recursive",
  short: "R",
  default: false,
  help: "Also read the subdirectories of a directory",
});

/** `-` stays, and means standard input. @throws InputError */
export function expandPaths(values: readonly string[], recursive: boolean): string[] {
  return values
    .flatMap((value) => (existsSync(value) ? [value] : value.split(",")))
    .flatMap((path) => {
      if (/^https?:\/\//.test(path))
        throw new InputError("cannot read a URL: download it, or pipe it to standard input with -f -");
      if (path === "-" || !existsSync(path) || !statSync(path).isDirectory()) return [path];
      const files = manifestsIn(path, recursive);
      if (files.length > 0) return files;
      const hint = recursive ? "" : "; -R also reads subdirectories";
      throw new InputError(`cannot read ${path}: the directory has no .yaml, .yml or .json file${hint}`);
    });
}

/** Does not follow links to directories, which could form a loop. */
function manifestsIn(directory: string, recursive: boolean): string[] {
  return entriesOf(directory).flatMap((entry) => {
    const path = join(directory, entry.name);
    if (entry.isDirectory()) return recursive ? manifestsIn(path, recursive) : [];
    return /\.(ya?ml|json)$/.test(entry.name) ? [path] : [];
  });
}

function entriesOf(directory: string) {
  try {
    return readdirSync(directory, { withFileTypes: true }).sort((a, b) => (a.name < b.name ? -1 : 1));
  } catch (cause) {
    throw new InputError(`cannot read ${directory}: ${fileErrorReason(cause)}`, { cause });
  }
}

export function sourceName(file: string): string {
  return file === "-" ? "standard input" : file;
}

/** @throws UsageError */
export function checkStdinOnce(values: readonly (string | undefined)[]): void {
  if (values.flatMap((value) => value?.split(",")).filter((file) => file === "-").length > 1)
    throw new UsageError("cannot plan: standard input can be read only once");
}
