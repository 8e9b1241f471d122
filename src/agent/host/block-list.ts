/**
 * Keeps the block list in the state folder. A file error is reported, and never fails a reconcile.
 *
 * The file also has the barrier's addresses, for the next boot. An older agent omits them when it rewrites the file,
 * so they cannot outlive a rollback.
 */
import { watch } from "node:fs";
import { readFile, rm } from "node:fs/promises";
import { join } from "node:path";
import { type Prefix, parsePrefix } from "../../ip/index.ts";
import { fieldsOf } from "../../kube/index.ts";
import { replaceFile } from "../../linux/index.ts";
import {
  ANNOTATIONS,
  addReleaseRequests,
  annotationsOf,
  type BlockList,
  barrierOfList,
  barrierToStore,
  EMPTY_BLOCK_LIST,
  type HostState,
  NO_BARRIER,
  type NodeObject,
  type Plan,
  type PlanInput,
  type Problem,
  readReleaseRequests,
  recoverBlockList,
  type StoredBarrier,
} from "../../mesh/index.ts";
import { errorMessage } from "../../runtime/index.ts";
import type { Logger } from "../../telemetry/index.ts";
import { HostError } from "./preconditions.ts";

const BLOCK_LIST_FILE = "blocked.json";

/** Written by `kg blocked release`. Only the agent writes the list itself, so the two never race. */
const RELEASE_FILE = "blocked-release";

/** Older agents record in this file that an add-on host was in the mesh. */
const OLD_ADD_ON_FILE = "pod-cidrs";

const FORMAT_VERSION = 1;

export interface StateFiles {
  /** Undefined if the file does not exist. */
  read(name: string): Promise<string | undefined>;
  /** Replaces the file atomically. */
  write(name: string, content: string): Promise<void>;
}

export function stateFiles(folder: string): StateFiles {
  return {
    read: (name) =>
      readFile(join(folder, name), "utf8").catch((error) =>
        fieldsOf(error).code === "ENOENT" ? undefined : Promise.reject(error),
      ),
    write: (name, content) => replaceFile(join(folder, name), content, 0o600),
  };
}

/** Returns a function that stops watching. If the folder cannot be watched, the next resync reads the file. */
export function watchReleaseFile(folder: string, onChange: () => void): () => void {
  try {
    const watcher = watch(folder, (_event, name) => name === RELEASE_FILE && onChange());
    watcher.on("error", () => watcher.close());
    return () => watcher.close();
  } catch {
    return () => {};
  }
}

/** @throws HostError */
export async function readBlockList(folder: string): Promise<BlockList> {
  const path = join(folder, BLOCK_LIST_FILE);
  try {
    return parseBlockList(await readFile(path, "utf8"));
  } catch (error) {
    const isMissing = fieldsOf(error).code === "ENOENT";
    const cause = isMissing ? "no agent has written it; check --state-folder" : errorMessage(error);
    throw new HostError(`cannot read ${path}: ${cause}`);
  }
}

/** A missing or unusable file counts as empty. The first reconcile reports the error. */
export async function readLastBlocks(
  files: StateFiles,
): Promise<{ list: BlockList; barrier: StoredBarrier }> {
  try {
    const content = (await files.read(BLOCK_LIST_FILE)) ?? "";
    const list = parseBlockList(content);
    const { barrier } = fieldsOf(JSON.parse(content));
    return { list, barrier: barrier === undefined ? barrierOfList(list) : parseBarrier(barrier) };
  } catch {
    return { list: EMPTY_BLOCK_LIST, barrier: NO_BARRIER };
  }
}

/** Asks the agent to release the ranges. @throws HostError */
export async function requestRelease(folder: string, ranges: readonly Prefix[], id: string): Promise<void> {
  const files = stateFiles(folder);
  try {
    await files.write(RELEASE_FILE, addReleaseRequests(await files.read(RELEASE_FILE), ranges, id));
  } catch (error) {
    throw new HostError(`cannot write ${join(folder, RELEASE_FILE)}: ${errorMessage(error)}`);
  }
}

export async function removeBlockList(folder: string): Promise<void> {
  for (const name of [BLOCK_LIST_FILE, RELEASE_FILE, OLD_ADD_ON_FILE])
    await rm(join(folder, name), { force: true });
}

export class BlockListStore {
  readonly #hostname: string;
  readonly #files: StateFiles;
  readonly #log: Logger;
  #list: BlockList | undefined;
  #barrier: StoredBarrier | undefined;
  /** The content of the file, as far as this agent knows. */
  #stored: string | undefined;
  /** Outlasts a read error. Requests that seem to vanish would be carried out again when they return. */
  #releaseFile: string | undefined;
  #readError: string | undefined;
  #writeError: string | undefined;

  constructor(hostname: string, files: StateFiles, log: Logger) {
    this.#hostname = hostname;
    this.#files = files;
    this.#log = log;
  }

  /** A read error stays until the agent restarts, because the rewritten file does not bring back what it lost. */
  get problems(): Problem[] {
    const object = { kind: "Host", name: this.#hostname } as const;
    const messages = [this.#readError, this.#writeError].filter((message) => message !== undefined);
    return messages.map((message) => ({ object, reason: "block-list-file", message }));
  }

  async planInput(localNode: NodeObject, host: HostState): Promise<PlanInput["blocked"]> {
    this.#releaseFile = await this.#files.read(RELEASE_FILE).catch(() => this.#releaseFile);
    const requests = [annotationsOf(localNode)[ANNOTATIONS.releaseBlocked], this.#releaseFile].flatMap(
      (list) => readReleaseRequests(list).requests,
    );
    // Without a record, the requests may be old. Repeating one could release a range that was blocked later.
    this.#list ??= recoverBlockList(
      (await this.#load()) ?? { ...EMPTY_BLOCK_LIST, handled: requests.map(({ text }) => text) },
      host,
    );
    return { list: this.#list, requests };
  }

  /**
   * Call this after the plan is applied. If a release were stored first, a crash could leave its route in the
   * kernel, and the next agent would recover the range from there.
   */
  async save({ blocked: { list }, state: { firewall }, ready }: Plan): Promise<void> {
    this.#logChanges(this.#list ?? list, list);
    this.#list = list;
    // An excluded host keeps what it had, on disk as in the kernel.
    if (ready && firewall) this.#barrier = barrierToStore(firewall);
    this.#barrier ??= (await readLastBlocks(this.#files)).barrier;
    const content = formatBlockList(list, this.#barrier);
    try {
      if (content !== this.#stored) await this.#files.write(BLOCK_LIST_FILE, content);
      this.#stored = content;
      this.#writeError = undefined;
    } catch (error) {
      // The error's message names a temporary file, and would make a new problem at every attempt.
      const cause = fieldsOf(error).code ?? errorMessage(error);
      this.#writeError = `cannot write ${BLOCK_LIST_FILE} in the state folder (${cause}); a reboot would lose changes to the block list`;
    }
  }

  async #load(): Promise<BlockList | undefined> {
    try {
      this.#stored = await this.#files.read(BLOCK_LIST_FILE);
      return this.#stored === undefined ? undefined : parseBlockList(this.#stored);
    } catch (error) {
      this.#readError = `cannot read ${BLOCK_LIST_FILE} in the state folder (${errorMessage(error)}); only the ranges that the kernel still had stay blocked`;
      return undefined;
    }
  }

  #logChanges(before: BlockList, after: BlockList): void {
    const texts = ({ ranges }: BlockList) => new Set(ranges.map(({ range }) => range.text));
    const [old, current] = [texts(before), texts(after)];
    const added = [...current].filter((text) => !old.has(text));
    const removed = [...old].filter((text) => !current.has(text));
    if (added.length + removed.length > 0) this.#log.info("changed the block list", { added, removed });
    const evicted = after.evicted - before.evicted;
    if (evicted > 0) this.#log.warn("the block list is full; unblocked its oldest ranges", { evicted });
  }
}

function formatBlockList(list: BlockList, { remote, ownPods, direct }: StoredBarrier): string {
  const { ranges, inUse, networks, handled, evicted } = list;
  const texts = (prefixes: readonly Prefix[]) => prefixes.map(({ text }) => text);
  const document = {
    version: FORMAT_VERSION,
    ranges: ranges.map(({ range, since }) => ({ range: range.text, since })),
    inUse: texts(inUse),
    networks: texts(networks),
    handled,
    evicted,
    barrier: { remote: texts(remote), ownPods: texts(ownPods), direct: texts(direct) },
  };
  return `${JSON.stringify(document)}\n`;
}

/** @throws SyntaxError */
export function parseBlockList(content: string): BlockList {
  const { version, ranges, inUse, networks, handled, evicted } = fieldsOf(JSON.parse(content));
  if (version !== FORMAT_VERSION) throw new SyntaxError(`its format is not version ${FORMAT_VERSION}`);
  return {
    ranges: listOf(ranges)
      .map(fieldsOf)
      .map(({ range, since }) => ({ range: prefixOf(range), since: countOf(since) })),
    inUse: listOf(inUse).map(prefixOf),
    networks: listOf(networks).map(prefixOf),
    handled: listOf(handled).map(String),
    evicted: countOf(evicted),
  };
}

function parseBarrier(value: unknown): StoredBarrier {
  const { remote, ownPods, direct } = fieldsOf(value);
  const prefixes = (list: unknown) => listOf(list).flatMap((text) => parsePrefix(String(text)) ?? []);
  return { remote: prefixes(remote), ownPods: prefixes(ownPods), direct: prefixes(direct) };
}

function listOf(value: unknown): readonly unknown[] {
  return Array.isArray(value) ? value : invalid("list");
}

function prefixOf(value: unknown): Prefix {
  const prefix = parsePrefix(String(value));
  return prefix !== undefined && prefix.length > 0 ? prefix : invalid("range");
}

/** The limit keeps a time within the range of `Date`. */
function countOf(value: unknown): number {
  return typeof value === "number" && value >= 0 && value < 1e12 ? value : invalid("number");
}

function invalid(what: string): never {
  throw new SyntaxError(`it has an invalid ${what}`);
}
