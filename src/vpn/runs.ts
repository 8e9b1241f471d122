/**
 * Records each run on disk before it creates a Peer, so that a later run can delete the Peer after a crash or
 * a power failure. The Peer carries the run's random ID, which proves ownership: names, addresses and even
 * keys can be the same on another machine.
 *
 * A run listens on a Unix socket next to its record. Unlike a process ID, that shows whether it is alive
 * after a reboot too, and from another namespace.
 */
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { mkdir, readdir, readFile, rm, writeFile } from "node:fs/promises";
import { connect, createServer, type Server } from "node:net";
import { join } from "node:path";
import { fieldsOf, isConflict, isNotFound, type KubeClient, PEERS } from "../kube/index.ts";
import { errorMessage } from "../runtime/index.ts";
import { type Report, VpnError } from "./report.ts";

export const RUNS_FOLDER = "/var/lib/kilo/connect";

const RUN_ANNOTATION = "kilomesh.io/connect-run";

/** Holds no secret. */
export interface RunRecord {
  readonly server: string;
  readonly peer: string;
  readonly interface: string;
  readonly publicKey: string;
  /** The run had `--clean-up=false`. */
  readonly isKept: boolean;
  /** The run had `--private-key`, so the key outlasts the link. */
  readonly hasKeyFile: boolean;
}

export interface RunOptions {
  readonly client: Pick<KubeClient, "get" | "delete">;
  readonly folder: string;
  readonly report: Report;
}

export class Run {
  readonly #id = randomBytes(8).toString("hex");
  /** For the Peer, if this run creates it. */
  readonly annotations = { [RUN_ANNOTATION]: this.#id };
  readonly #record: RunRecord;
  readonly #options: RunOptions;
  #server: Server | undefined;

  constructor(record: RunRecord, options: RunOptions) {
    this.#record = record;
    this.#options = options;
  }

  /**
   * Deletes the Peers of crashed runs. A Peer that `--clean-up=false` left behind is deleted only if this run
   * replaces both it and its link, which held the only copy of its key. One whose key is in a file stays.
   * @throws VpnError if another run is using the same key
   */
  async deleteLeftovers(signal: AbortSignal): Promise<void> {
    const { folder, report } = this.#options;
    const own = this.#record;
    for (const [id, record] of await readRecords(folder)) {
      const isSameCluster = record.server === own.server;
      if (await isListening(join(folder, `${id}.sock`))) {
        if (!isSameCluster || record.publicKey !== own.publicKey) continue;
        throw new VpnError(`cannot connect: another kgctl connect uses the same key, on ${record.interface}`);
      }
      if (record.isKept && record.hasKeyFile) {
        await forget(folder, id);
        continue;
      }
      const isReplaced = record.peer === own.peer && record.interface === own.interface;
      if (record.isKept && !isReplaced) continue;
      const isDeleted = await this.#deletePeer(record.peer, id, signal);
      if (isDeleted) report("info", `deleted Peer ${record.peer}, which an earlier run left behind`);
      // The Peer of a run against another cluster has to wait for the next run against that one.
      if (isDeleted || isSameCluster) await forget(folder, id);
    }
  }

  /** A machine without a writable disk can still connect. */
  async record(): Promise<void> {
    const { folder, report } = this.#options;
    try {
      await mkdir(folder, { recursive: true, mode: 0o700 });
      this.#server = createServer((connection) => connection.destroy()).unref();
      await once(this.#server.listen(join(folder, `${this.#id}.sock`)), "listening");
      await writeFile(join(folder, `${this.#id}.json`), JSON.stringify(this.#record), { flush: true });
    } catch (error) {
      report(
        "warn",
        `cannot record this run, so a crash would leave its Peer behind: ${errorMessage(error)}`,
      );
    }
  }

  /** Deletes the Peer if this run created it, and resolves to whether it did. A failure keeps the record. */
  async deletePeer(signal: AbortSignal): Promise<boolean> {
    const isDeleted = await this.#deletePeer(this.#record.peer, this.#id, signal);
    await this.forget();
    return isDeleted;
  }

  /** Afterwards no run deletes the Peer. */
  forget(): Promise<void> {
    return forget(this.#options.folder, this.#id);
  }

  close(): void {
    this.#server?.close();
  }

  async #deletePeer(name: string, id: string, signal: AbortSignal): Promise<boolean> {
    const { client } = this.#options;
    try {
      const { metadata } = await client.get(PEERS, name, { signal });
      if (metadata.annotations?.[RUN_ANNOTATION] !== id) return false;
      await client.delete(PEERS, name, { uid: metadata.uid, signal });
      return true;
    } catch (error) {
      if (isNotFound(error) || isConflict(error)) return false;
      throw error;
    }
  }
}

/** Skips unreadable records. A run writes its record completely before it creates a Peer. */
async function readRecords(folder: string): Promise<Map<string, RunRecord>> {
  const records = new Map<string, RunRecord>();
  for (const file of await readdir(folder).catch(() => [])) {
    if (!file.endsWith(".json")) continue;
    const record = await readFile(join(folder, file), "utf8")
      .then(JSON.parse)
      .catch(() => undefined);
    if (typeof fieldsOf(record).peer === "string") records.set(file.slice(0, -".json".length), record);
  }
  return records;
}

/** A record that cannot be removed is harmless, because no Peer has its ID any more. */
async function forget(folder: string, id: string): Promise<void> {
  for (const file of [`${id}.json`, `${id}.sock`]) await rm(join(folder, file)).catch(() => {});
}

/** Any doubt counts as alive. For example, the backlog of a suspended process may be full. */
async function isListening(path: string): Promise<boolean> {
  const socket = connect(path);
  try {
    await once(socket, "connect");
    return true;
  } catch (error) {
    return !["ENOENT", "ECONNREFUSED"].includes((error as NodeJS.ErrnoException).code ?? "");
  } finally {
    socket.destroy();
  }
}
