/**
 * Keeps the known claims in the state folder. A claimant that cannot reach the API server has not recorded its
 * claim on its Node, and a restarted agent must not return to the previous leader meanwhile. The
 * file also lists the witnesses that this node has verified as a standby.
 */
import { rm } from "node:fs/promises";
import { join } from "node:path";
import type { StoredClaim } from "../../health/index.ts";
import { fieldsOf } from "../../kube/index.ts";
import { type Clock, exponentialBackoff, WorkQueue } from "../../runtime/index.ts";
import { createWarnOnce, type Logger } from "../../telemetry/index.ts";
import type { StateFiles } from "../host/block-list.ts";

const CLAIMS_FILE = "gateway-claims.json";

const FORMAT_VERSION = 1;

const RETRY = { initialMs: 1_000, maxMs: 60_000, random: Math.random };

/** Every location claims once when failover starts, and each write syncs the disk. */
const RATE_LIMIT = { burst: 5, intervalMs: 1_000 };

export interface StoredState {
  readonly claims: readonly StoredClaim[];
  readonly verified: readonly string[];
}

export const EMPTY_STATE: StoredState = { claims: [], verified: [] };

export async function removeClaims(folder: string): Promise<void> {
  await rm(join(folder, CLAIMS_FILE), { force: true });
}

/** Writes happen in the background. A file error is logged, and never delays a failover. */
export class ClaimStore {
  readonly #files: StateFiles;
  readonly #log: Logger;
  readonly #queue: WorkQueue;
  #desired = format(EMPTY_STATE);
  #written = this.#desired;

  constructor(files: StateFiles, clock: Clock, log: Logger) {
    const warnings = createWarnOnce(log);
    this.#files = files;
    this.#log = log;
    this.#queue = new WorkQueue({
      clock,
      rateLimit: RATE_LIMIT,
      reconcile: () => this.#write().then(() => warnings.clear("write")),
      retryPolicy: () => exponentialBackoff(RETRY),
      onFailure: (error) =>
        warnings.raise({ key: "write", message: "cannot store the gateway claims", context: { error } }),
    });
    this.#queue.start();
  }

  /** An unusable file counts as empty, because the Nodes and the other agents have the claims too. */
  async load(): Promise<StoredState> {
    try {
      const text = await this.#files.read(CLAIMS_FILE);
      if (text === undefined) return EMPTY_STATE;
      this.#desired = this.#written = text;
      const { version, claims, verified } = fieldsOf(JSON.parse(text));
      if (version !== FORMAT_VERSION || !Array.isArray(claims)) throw new Error("unknown format");
      return {
        claims: claims.filter(isClaim),
        verified: Array.isArray(verified) ? verified.filter((id) => typeof id === "string") : [],
      };
    } catch (error) {
      this.#log.warn("ignoring the stored gateway claims", { file: CLAIMS_FILE, error });
      return EMPTY_STATE;
    }
  }

  save(state: StoredState): void {
    this.#desired = format(state);
    if (this.#desired !== this.#written) this.#queue.add();
  }

  async stop(): Promise<void> {
    await this.#queue.stop();
    await this.#write().catch(() => {});
  }

  async #write(): Promise<void> {
    while (this.#desired !== this.#written) {
      const text = this.#desired;
      await this.#files.write(CLAIMS_FILE, text);
      this.#written = text;
    }
  }
}

function format({ claims, verified }: StoredState): string {
  return `${JSON.stringify({ version: FORMAT_VERSION, claims, verified })}\n`;
}

function isClaim(value: unknown): value is StoredClaim {
  const { node, key, segment, epoch } = fieldsOf(value);
  const isEpoch = typeof epoch === "number" && Number.isInteger(epoch) && epoch > 0 && epoch < 2 ** 32;
  return isEpoch && [node, key, segment].every((field) => typeof field === "string");
}
