/** Installs the CNI plugin binaries, without overwriting those that another program installed. */
import { createHash, randomUUID } from "node:crypto";
import { copyFile, mkdir, readFile, rename, rm } from "node:fs/promises";
import { join } from "node:path";
import { errorMessage } from "../../runtime/index.ts";
import { replaceFile } from "./replace-file.ts";

/** The plugins that the CNI file can have, plus `loopback`, which container runtimes need. */
export const CNI_PLUGINS = ["bandwidth", "bridge", "host-local", "loopback", "portmap"] as const;

export interface CniPluginOptions {
  /** Directory that contains the plugins to install. */
  readonly from: string;
  /** The plugin directory of the container runtime. */
  readonly to: string;
  /** Directory for the checksums of the installed plugins. */
  readonly stateFolder: string;
}

export class CniPluginError extends Error {
  readonly code = "CNI_PLUGIN";
}

/**
 * Installs missing plugins, and updates those that kg installed and that have not been modified since. Each
 * is replaced atomically, because a pod may be starting. Resolves to one status line for each plugin.
 * @throws CniPluginError
 */
export async function installCniPlugins(options: CniPluginOptions): Promise<string[]> {
  const recordPath = join(options.stateFolder, "cni-plugins.json");
  const record = readRecord(await readIfExists(recordPath));
  const lines: string[] = [];
  for (const name of CNI_PLUGINS) {
    const source = await readIfExists(join(options.from, name));
    if (source === undefined)
      throw new CniPluginError(`cannot install CNI plugin ${name}: it is not in ${options.from}`);
    const desired = digest(source);
    const target = join(options.to, name);
    const present = await readIfExists(target);
    const found = present === undefined ? undefined : digest(present);
    if (found === desired) lines.push(`${name}: up to date`);
    else if (found !== undefined && found !== record[name]) lines.push(`${name}: kept, not managed by kg`);
    else {
      await replaceExecutable(join(options.from, name), target, options.to);
      record[name] = desired;
      lines.push(`${name}: ${found === undefined ? "installed" : "updated"}`);
    }
  }
  await replaceFile(recordPath, `${JSON.stringify(record, undefined, 2)}\n`, 0o600);
  return lines;
}

type Digests = Record<string, string>;

async function replaceExecutable(from: string, target: string, folder: string): Promise<void> {
  const tempPath = join(folder, `.${randomUUID()}.new`);
  try {
    await mkdir(folder, { recursive: true });
    // copyFile preserves the executable bits.
    await copyFile(from, tempPath);
    await rename(tempPath, target);
  } catch (cause) {
    await rm(tempPath, { force: true });
    throw new CniPluginError(`cannot install CNI plugin ${target}: ${errorMessage(cause)}`, { cause });
  }
}

async function readIfExists(path: string): Promise<Buffer | undefined> {
  try {
    return await readFile(path);
  } catch (cause) {
    if (cause instanceof Error && "code" in cause && cause.code === "ENOENT") return undefined;
    throw new CniPluginError(`cannot read ${path}: ${errorMessage(cause)}`, { cause });
  }
}

/** A corrupt record counts as empty, so no existing plugin is overwritten. */
function readRecord(content: Buffer | undefined): Digests {
  try {
    const parsed: unknown = JSON.parse(content?.toString() ?? "{}");
    const entries = Object.entries(parsed ?? {}).filter(([, value]) => typeof value === "string");
    return Object.fromEntries(entries);
  } catch {
    return {};
  }
}

function digest(content: Buffer): string {
  return createHash("sha256").update(content).digest("hex");
}
