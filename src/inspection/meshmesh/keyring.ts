/** Edits the gossip keys in one cluster's Secret, and refuses an edit that would cut off another cluster. */
import { keyId, parseKeyring } from "../../gossip/wire/index.ts";
import { isConflict, SECRETS, type SecretObject } from "../../kube/index.ts";
import { type ClusterRecord, KEYRING, type MeshStatus } from "../../meshmesh/model/index.ts";
import { errorMessage, InputError } from "../../runtime/index.ts";
import type { Installation } from "./installation.ts";

/** Keys in base64, by ID. */
export function keysOf(text: string, source: string): Map<string, string> {
  try {
    return new Map(parseKeyring(text).map((key) => [keyId(key), Buffer.from(key).toString("base64")]));
  } catch (error) {
    throw new InputError(`${source}: ${errorMessage(error)}`);
  }
}

export const hasKey = (line: string) => !/^\s*(#|$)/.test(line);
export const keyIdOf = (line: string) => (hasKey(line) ? keyId(parseKeyring(line)[0]) : undefined);

/** The clusters that must stay able to talk to this one. An unreachable one may return. */
export function peersOf(mesh: MeshStatus | undefined): ClusterRecord[] {
  const isPeer = ({ admission, reachable }: MeshStatus["clusters"][number]) =>
    admission === "accepted" || admission === "expired" || (admission === "blocked" && reachable);
  return (mesh?.clusters ?? []).filter(isPeer).map(({ record }) => record);
}

const namesOf = (records: readonly ClusterRecord[]) => records.map(({ name }) => name);

interface Edit {
  /** The lines of the Secret. They are edited in place, which keeps comments. */
  readonly lines: readonly string[];
  readonly ids: readonly string[];
  readonly peers: readonly ClusterRecord[];
}

/** The new lines, which are the same array if nothing changes, and a message. */
type Result = [lines: readonly string[], message: string];

export function addKeys({ lines, ids }: Edit, keys: ReadonlyMap<string, string>): Result {
  const added = [...keys].filter(([id]) => !ids.includes(id));
  if (added.length === 0) return [lines, `This cluster already has ${[...keys.keys()].join(", ")}.`];
  const next = [...lines, ...added.map(([, key]) => key)];
  keysOf(next.join("\n"), "cannot add the key");
  const hint = ids.length === 0 ? "" : " Once every cluster has it, run `keyring use` in each.";
  return [next, `Added ${added.map(([id]) => id).join(", ")}.${hint}`];
}

export function useKey({ lines, ids, peers }: Edit, id: string): Result {
  if (ids[0] === id) return [lines, `This cluster already uses ${id}.`];
  const lacking = peers.filter(({ gossipKeys }) => !gossipKeys.includes(id));
  if (lacking.length > 0) {
    throw new InputError(
      `using ${id} would cut off ${namesOf(lacking).join(", ")}; run \`keyring add\` there first, or pass --force`,
    );
  }
  const next = lines.toSorted((a, b) => Number(keyIdOf(b) === id) - Number(keyIdOf(a) === id));
  return [next, `This cluster now encrypts with ${id}. Once every cluster does, remove ${ids[0]} in each.`];
}

export function removeKey({ lines, ids, peers }: Edit, id: string): Result {
  if (ids[0] === id)
    throw new InputError(`this cluster encrypts with ${id}; \`keyring use\` another key first`);
  const using = peers.filter(({ gossipKeys }) => gossipKeys[0] === id);
  if (using.length > 0) {
    throw new InputError(
      `removing ${id} would cut off ${namesOf(using).join(", ")}; run \`keyring use\` there first, or pass --force`,
    );
  }
  return [lines.filter((line) => keyIdOf(line) !== id), `Removed ${id}.`];
}

export async function writeKeyring(
  { client, namespace }: Installation,
  name: string,
  secret: SecretObject | undefined,
  text: string,
): Promise<void> {
  const data = { [KEYRING.key]: Buffer.from(text).toString("base64") };
  try {
    if (secret === undefined) {
      await client.create(SECRETS, { metadata: { name, namespace }, data }, { namespace });
    } else {
      const metadata = { resourceVersion: secret.metadata.resourceVersion };
      await client.patch(SECRETS, name, { metadata, data }, { kind: "merge", namespace });
    }
  } catch (error) {
    if (isConflict(error)) throw new InputError(`someone else changed the Secret ${name}; try again`);
    throw error;
  }
}

/** This cluster's keys, the primary first, and then those that only other clusters have. */
export function keyUsage(ids: readonly string[], mesh: MeshStatus | undefined) {
  const peers = peersOf(mesh);
  return [...new Set([...ids, ...peers.flatMap(({ gossipKeys }) => gossipKeys)])].map((id) => ({
    id,
    here: id === ids[0] ? "primary" : ids.includes(id) ? "installed" : "missing",
    primaryIn: namesOf(peers.filter(({ gossipKeys }) => gossipKeys[0] === id)),
    missingIn: namesOf(peers.filter(({ gossipKeys }) => !gossipKeys.includes(id))),
  }));
}
