/** Maintains kg's part of the CNI configuration file: the host-local ranges and the pod MTU. */
import { createHash } from "node:crypto";
import { readdir, readFile, rm, stat } from "node:fs/promises";
import { basename, dirname, join } from "node:path";
import { isDeepStrictEqual } from "node:util";
import { type Prefix, parsePrefix } from "../../ip/index.ts";
import type { CniState } from "../../mesh/index.ts";
import { POD_BRIDGE } from "../../mesh/index.ts";
import { errorMessage } from "../../runtime/index.ts";
import type { CniFile } from "../drivers.ts";
import { replaceFile } from "./replace-file.ts";

/** The same path that Kilo uses. */
export const CNI_FILE = "/etc/cni/net.d/10-kilo.conflist";

/** A typical file is a few hundred bytes. */
const MAX_FILE_BYTES = 1024 * 1024;

/** Over ten times the depth of real files. Indenting a much deeper document could exhaust memory. */
const MAX_DEPTH = 50;

const ADVICE = "set a different --cni-path, or --cni=false to leave pod networking to another CNI plugin";

/**
 * - `CNI_IO`: the file cannot be read or written
 * - `CNI_FOREIGN`: the file belongs to another network or cannot be parsed, and is left unchanged
 */
export class CniFileError extends Error {
  readonly code: "CNI_IO" | "CNI_FOREIGN";

  constructor(code: CniFileError["code"], message: string, cause?: unknown) {
    super(message, cause === undefined ? undefined : { cause });
    this.name = "CniFileError";
    this.code = code;
  }
}

export interface CniFileOptions {
  /** Whether to add the `bandwidth` plugin. Without its binary, no pod would start. @default false */
  readonly bandwidth?: boolean | undefined;
  /** @default /etc/cni/net.d/10-kilo.conflist */
  readonly path?: string | undefined;
  /**
   * Directory for the checksum of the written file. Without it, kg recognizes only the content that this
   * version generates as its own.
   */
  readonly stateFolder?: string | undefined;
}

/**
 * Creates the driver without touching the file. What `write` does depends on the existing file:
 *
 * - Missing: it writes the default configuration.
 * - Has a host-local plugin: it changes only the ranges and MTU of the first such plugin, even if they were
 *   invalid. Other plugins, unknown keys and their order are preserved.
 * - Has no such plugin: it throws `CNI_FOREIGN`. The file belongs to another network, such as Calico.
 * - Not a JSON object: it replaces the file if it has the default name, because an older agent may have been
 *   interrupted while writing. Otherwise it throws `CNI_FOREIGN`.
 */
export function createCniFile(options: CniFileOptions = {}): CniFile {
  const path = options.path ?? CNI_FILE;
  const checksum = new CniFileChecksum(options.stateFolder, path);
  const lacksBandwidth = (config: unknown) =>
    options.bandwidth === true && withoutBandwidth(config) !== undefined;
  return {
    read: async () => {
      const content = await readText(path).catch(() => undefined);
      const config = parse(content);
      const plugin = ownPlugin(config);
      return plugin === undefined || lacksBandwidth(config) ? undefined : readState(plugin);
    },
    write: async (state) => {
      const text = await readText(path);
      const existing = parse(text);
      if (text !== undefined) assertWritable(path, existing);
      if (isTooDeep(existing)) throw foreignFileError(path, `it is nested deeper than ${MAX_DEPTH} levels`);
      const plugin = ownPlugin(existing);
      if (plugin !== undefined && sameState(readState(plugin), state) && !lacksBandwidth(existing))
        return false;
      const isOwn = text === undefined || plugin === undefined || (await isWrittenByKg(text, checksum));
      const desired = render(existing, state, options.bandwidth);
      await writeText(path, desired);
      if (isOwn) await storeChecksum(checksum, path, desired);
      return true;
    },
    earlierFile: () => findEarlierFile(path),
    remove: async () => {
      const text = await readText(path);
      if (text === undefined) return "missing";
      if (!(await isWrittenByKg(text, checksum))) return "kept";
      await removeFile(path);
      await checksum.remove();
      return "removed";
    },
  };
}

/**
 * Replaces the configuration from Kilo's manifests with kg's, which uses the same network, bridge and ranges.
 * Resolves to whether it did. An edited configuration is left alone.
 * @throws CniFileError
 */
export async function adoptKiloCniFile(path: string, stateFolder: string): Promise<boolean> {
  const existing = parse(await readText(path).catch(() => undefined));
  const state = readState(ownPlugin(existing) ?? {});
  if (state === undefined || !isObject(existing)) return false;
  const desired = render(undefined, state);
  const kilo = parse(desired) as JsonObject;
  delete ownPlugin(kilo)?.hairpinMode;
  // Older manifests have another version.
  if (!isDeepStrictEqual(existing, { ...kilo, cniVersion: existing.cniVersion })) return false;
  await writeText(path, desired);
  await storeChecksum(new CniFileChecksum(stateFolder, path), path, desired);
  return true;
}

/** Runtimes use the first file by name. Multus and Istio put theirs first on purpose, and still run our plugins. */
async function findEarlierFile(path: string): Promise<string | undefined> {
  const names = await readdir(dirname(path)).catch((): string[] => []);
  const [first] = names.filter((name) => /\.(conf|conflist|json)$/.test(name)).sort();
  if (first === undefined || first >= basename(path)) return undefined;
  const file = join(dirname(path), first);
  const content = await readText(file).catch(() => "");
  const delegates =
    content === undefined || content.includes(`"${POD_BRIDGE}"`) || content.includes('"multus');
  return delegates ? undefined : file;
}

/** Whether some version of kg wrote the whole file and it has not been edited since. */
async function isWrittenByKg(text: string, checksum: CniFileChecksum): Promise<boolean> {
  const state = readState(ownPlugin(parse(text)) ?? {});
  return (state !== undefined && text === render(undefined, state)) || checksum.matches(text);
}

type JsonObject = Record<string, unknown>;

/** Uses the same bridge as Kilo, so that pods stay connected when kg replaces Kilo's agent. */
function defaultConfig(): JsonObject {
  return {
    cniVersion: "0.4.0",
    name: "kilo",
    plugins: [
      {
        name: "kubernetes",
        type: "bridge",
        bridge: POD_BRIDGE,
        isDefaultGateway: true,
        forceAddress: true,
        // With br_netfilter, a pod needs this to reach itself through its own Service.
        hairpinMode: true,
        mtu: 0,
        ipam: { type: "host-local" },
      },
      { type: "portmap", snat: true, capabilities: { portMappings: true } },
    ],
  };
}

/** The chain of plugins, if there is one and it lacks `bandwidth`. */
function withoutBandwidth(config: unknown): unknown[] | undefined {
  const plugins = isObject(config) && Array.isArray(config.plugins) ? config.plugins : undefined;
  return plugins?.some((plugin) => isObject(plugin) && plugin.type === "bandwidth") ? undefined : plugins;
}

function render(existing: unknown, state: CniState, addsBandwidth = false): string {
  const config = ownPlugin(existing) === undefined ? defaultConfig() : existing;
  if (addsBandwidth) withoutBandwidth(config)?.push({ type: "bandwidth", capabilities: { bandwidth: true } });
  const plugin = ownPlugin(config);
  if (plugin !== undefined) {
    plugin.mtu = state.mtu;
    const ipam = isObject(plugin.ipam) ? plugin.ipam : {};
    ipam.ranges = state.ranges.map((range) => [{ subnet: range.text }]);
    // host-local would keep allocating from the old subnet in addition to the ranges.
    delete ipam.subnet;
    plugin.ipam = ipam;
  }
  return `${JSON.stringify(config, undefined, 2)}\n`;
}

function isTooDeep(value: unknown, depth = 0): boolean {
  if (typeof value !== "object" || value === null) return false;
  return depth > MAX_DEPTH || Object.values(value).some((child) => isTooDeep(child, depth + 1));
}

function foreignFileError(path: string, reason: string): CniFileError {
  return new CniFileError("CNI_FOREIGN", `cannot write CNI file ${path}: ${reason}; ${ADVICE}`);
}

/** Throws if kg must not write to this existing file. */
function assertWritable(path: string, existing: unknown): void {
  if (ownPlugin(existing) !== undefined) return;
  if (isObject(existing)) {
    const owner = typeof existing.name === "string" ? `network "${existing.name}"` : "another network";
    throw foreignFileError(path, `it belongs to ${owner} and has no plugin with host-local IPAM`);
  }
  if (basename(path) === basename(CNI_FILE)) return;
  throw new CniFileError(
    "CNI_FOREIGN",
    `cannot write CNI file ${path}: the existing file is not a JSON object; remove it, or ${ADVICE}`,
  );
}

/** The first plugin with host-local IPAM. */
function ownPlugin(config: unknown): JsonObject | undefined {
  const plugins = isObject(config) ? config.plugins : undefined;
  if (!Array.isArray(plugins)) return undefined;
  return plugins
    .filter(isObject)
    .find((plugin) => isObject(plugin.ipam) && plugin.ipam.type === "host-local");
}

/** Returns undefined if the ranges or MTU are missing or invalid, or are in a form that kg does not write. */
function readState(plugin: JsonObject): CniState | undefined {
  const ipam = isObject(plugin.ipam) ? plugin.ipam : {};
  const { mtu } = plugin;
  if (typeof mtu !== "number" || !Array.isArray(ipam.ranges) || "subnet" in ipam) return undefined;
  const ranges: Prefix[] = [];
  for (const set of ipam.ranges) {
    const only: unknown = Array.isArray(set) && set.length === 1 ? set[0] : undefined;
    const subnet = isObject(only) && typeof only.subnet === "string" ? parsePrefix(only.subnet) : undefined;
    if (subnet === undefined) return undefined;
    ranges.push(subnet);
  }
  return { ranges, mtu };
}

function sameState(current: CniState | undefined, desired: CniState): boolean {
  if (current === undefined || current.mtu !== desired.mtu) return false;
  return text(current.ranges) === text(desired.ranges);
}

function text(ranges: readonly Prefix[]): string {
  return ranges.map((range) => range.text).join(" ");
}

/** Resolves to undefined if the file does not exist. */
async function readText(path: string): Promise<string | undefined> {
  try {
    const { size } = await stat(path);
    if (size > MAX_FILE_BYTES) throw foreignFileError(path, `it is larger than ${MAX_FILE_BYTES} bytes`);
    return await readFile(path, "utf8");
  } catch (cause) {
    if (cause instanceof CniFileError) throw cause;
    if (isObject(cause) && cause.code === "ENOENT") return undefined;
    throw new CniFileError("CNI_IO", `cannot read CNI file ${path}: ${errorMessage(cause)}`, cause);
  }
}

async function writeText(path: string, content: string): Promise<void> {
  try {
    await replaceFile(path, content, 0o644);
  } catch (cause) {
    throw new CniFileError("CNI_IO", `cannot write CNI file ${path}: ${errorMessage(cause)}`, cause);
  }
}

async function storeChecksum(checksum: CniFileChecksum, path: string, content: string): Promise<void> {
  try {
    await checksum.set(content);
  } catch (cause) {
    throw new CniFileError(
      "CNI_IO",
      `cannot store the checksum of CNI file ${path}: ${errorMessage(cause)}`,
      cause,
    );
  }
}

async function removeFile(path: string): Promise<void> {
  try {
    await rm(path);
  } catch (cause) {
    throw new CniFileError("CNI_IO", `cannot remove CNI file ${path}: ${errorMessage(cause)}`, cause);
  }
}

function parse(content: string | undefined): unknown {
  try {
    return content === undefined ? undefined : JSON.parse(content);
  } catch {
    return undefined;
  }
}

function isObject(value: unknown): value is JsonObject {
  return typeof value === "object" && value !== null && !Array.isArray(value);
}

const CHECKSUM_FILE = "cni-file.sha256";

/**
 * Stores the checksum of the CNI file that kg last wrote, as one line in sha256sum(1) format. A later version
 * of kg may generate different content, and uses the checksum to recognize the file as its own.
 */
class CniFileChecksum {
  readonly #checksumPath: string | undefined;
  readonly #path: string;

  /** Stores nothing if `stateFolder` is undefined. */
  constructor(stateFolder: string | undefined, path: string) {
    this.#checksumPath = stateFolder === undefined ? undefined : join(stateFolder, CHECKSUM_FILE);
    this.#path = path;
  }

  /** An unreadable checksum file matches nothing. */
  async matches(text: string): Promise<boolean> {
    if (this.#checksumPath === undefined) return false;
    const line = await readFile(this.#checksumPath, "utf8").catch(() => undefined);
    return line === this.#formatLine(text);
  }

  async set(text: string): Promise<void> {
    if (this.#checksumPath !== undefined)
      await replaceFile(this.#checksumPath, this.#formatLine(text), 0o600);
  }

  async remove(): Promise<void> {
    if (this.#checksumPath !== undefined) await rm(this.#checksumPath, { force: true });
  }

  #formatLine(text: string): string {
    return `${createHash("sha256").update(text).digest("hex")}  ${this.#path}\n`;
  }
}
