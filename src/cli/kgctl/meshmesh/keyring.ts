/** `kgctl meshmesh keyring`: rotates the gossip keys in one cluster's Secret. */
import { randomBytes } from "node:crypto";
import { existsSync } from "node:fs";
import { keyId, parseKeyring } from "../../../gossip/wire/index.ts";
import { isConflict, SECRETS, type SecretObject } from "../../../kube/index.ts";
import { decodeText } from "../../../kube/yaml/index.ts";
import { type ClusterRecord, KEYRING, type MeshStatus } from "../../../meshmesh/model/index.ts";
import { errorMessage } from "../../../runtime/index.ts";
import { defineAction } from "../../framework/command.ts";
import { EXIT, InputError, UsageError } from "../../framework/errors.ts";
import { booleanFlag } from "../../framework/flag-types.ts";
import type { Io } from "../../framework/io.ts";
import { jsonLines, table } from "../../output/text.ts";
import {
  deployedFlags,
  FLAGS,
  find,
  findStatus,
  type Installation,
  KEY_SECRET_FLAG,
  OUTPUT_FLAG,
  secretText,
  withMeshmesh,
} from "./installation.ts";

const OPERATIONS = ["generate", "list", "add", "use", "remove"];

export const keyring = defineAction({
  usage: "generate | list | add FILE | use ID|FILE | remove ID|FILE [FLAGS]",
  description:
    "`generate` prints a new key, and `list` shows which clusters have and use each key. To rotate, `add` the new key in every cluster, then `use` it in every cluster, then `remove` the old one. Keys never travel by gossip, so each step changes only this cluster's Secret. A FILE of - is standard input.",
  flags: {
    output: OUTPUT_FLAG,
    force: booleanFlag({ name: "force", default: false, help: "Go on even if it cuts off a cluster" }),
    keySecret: KEY_SECRET_FLAG,
    ...FLAGS,
  },
  operands: [
    { name: "OPERATION", complete: OPERATIONS },
    { name: "ID|FILE", optional: true, complete: "files" },
  ],
  async run(values, io, _given, [operation = "", operand]) {
    // These messages never quote an operand, which may be a key.
    if (!OPERATIONS.includes(operation)) throw new UsageError(`expected one of ${OPERATIONS.join(", ")}`);
    if (operation === "generate" || operation === "list") {
      if (operand !== undefined) throw new UsageError(`keyring ${operation} takes no argument`);
    } else if (operand === undefined || looksLikeKey(operand)) {
      const id = operation === "add" ? "" : "a key ID, ";
      throw new UsageError(`keyring ${operation} takes ${id}a file with the key, or - for standard input`);
    }
    if (operation === "generate") {
      await io.printConfirmed(randomBytes(32).toString("base64"));
      return EXIT.ok;
    }
    return withMeshmesh(values, async (installation) => {
      const name =
        values.keySecret ?? (await deployedFlags(installation)).get("gossip-key-secret") ?? KEYRING.name;
      const secret = await find(installation, SECRETS, name);
      if (!secret && operation !== "add") {
        throw new InputError(
          `there is no Secret ${installation.namespace}/${name}; \`keyring add\` creates it`,
        );
      }
      const lines = secretText(secret, KEYRING.key)
        .split(/\r\n|\r|\n/)
        .filter(Boolean);
      const ids = lines.some(hasKey) ? [...keysOf(lines.join("\n"), `the Secret ${name}`).keys()] : [];
      const mesh = await findStatus(installation);
      if (operand === undefined) {
        const keys = keyUsage(ids, mesh);
        io.print(values.output === "json" ? jsonLines({ keys }) : usageText(keys));
        return EXIT.ok;
      }
      const edit = { lines, ids, peers: values.force ? [] : peersOf(mesh) };
      const [next, message] =
        operation === "add"
          ? add(edit, await readKeys(io, operand))
          : (operation === "use" ? use : remove)(edit, await readId(io, operand, ids));
      if (next !== lines) await writeSecret(installation, name, secret, `${next.join("\n")}\n`);
      if (next !== lines && secret?.metadata.labels?.["app.kubernetes.io/managed-by"] === "Helm") {
        io.printError(
          "Warning: Helm manages this Secret. Change gossip.keys too, or an upgrade will undo this.",
        );
      }
      const keys = keyUsage([...new Set(next.flatMap((line) => idOf(line) ?? []))], mesh);
      io.print(values.output === "json" ? jsonLines({ keys }) : message);
      return EXIT.ok;
    });
  },
});

/** Keys in base64, by ID. */
function keysOf(text: string, source: string): Map<string, string> {
  try {
    return new Map(parseKeyring(text).map((key) => [keyId(key), Buffer.from(key).toString("base64")]));
  } catch (error) {
    throw new InputError(`${source}: ${errorMessage(error)}`);
  }
}

/** Base64 of 16, 24 or 32 bytes, unless a file has that name. */
const looksLikeKey = (text: string) =>
  /^(?:[A-Za-z0-9+/]{22}|[A-Za-z0-9+/]{32}|[A-Za-z0-9+/]{43})=*$/.test(text) && !existsSync(text);

const hasKey = (line: string) => !/^\s*(#|$)/.test(line);
const idOf = (line: string) => (hasKey(line) ? keyId(parseKeyring(line)[0]) : undefined);

async function readKeys(io: Io, path: string): Promise<Map<string, string>> {
  // Like the pod, this accepts UTF-16, which Windows PowerShell writes for `keyring generate > FILE`.
  const text = decodeText(await io.readBytes(path, 64 * 1024));
  return keysOf(text, path === "-" ? "standard input" : path);
}

async function readId(io: Io, operand: string, ids: readonly string[]): Promise<string> {
  const [id, ...more] = /^[0-9a-f]{8}$/.test(operand) ? [operand] : (await readKeys(io, operand)).keys();
  if (id === undefined || more.length > 0) throw new InputError(`expected one key in ${operand}`);
  if (!ids.includes(id))
    throw new InputError(`this cluster has no key ${id}; it has ${ids.join(", ") || "none"}`);
  return id;
}

/** The clusters that must stay able to talk to this one. An unreachable one may return. */
function peersOf(mesh: MeshStatus | undefined): ClusterRecord[] {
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

function add({ lines, ids }: Edit, keys: ReadonlyMap<string, string>): Result {
  const added = [...keys].filter(([id]) => !ids.includes(id));
  if (added.length === 0) return [lines, `This cluster already has ${[...keys.keys()].join(", ")}.`];
  const next = [...lines, ...added.map(([, key]) => key)];
  keysOf(next.join("\n"), "cannot add the key");
  const hint = ids.length === 0 ? "" : " Once every cluster has it, run `keyring use` in each.";
  return [next, `Added ${added.map(([id]) => id).join(", ")}.${hint}`];
}

function use({ lines, ids, peers }: Edit, id: string): Result {
  if (ids[0] === id) return [lines, `This cluster already uses ${id}.`];
  const lacking = peers.filter(({ gossipKeys }) => !gossipKeys.includes(id));
  if (lacking.length > 0) {
    throw new InputError(
      `using ${id} would cut off ${namesOf(lacking).join(", ")}; run \`keyring add\` there first, or pass --force`,
    );
  }
  const next = lines.toSorted((a, b) => Number(idOf(b) === id) - Number(idOf(a) === id));
  return [next, `This cluster now encrypts with ${id}. Once every cluster does, remove ${ids[0]} in each.`];
}

function remove({ lines, ids, peers }: Edit, id: string): Result {
  if (ids[0] === id)
    throw new InputError(`this cluster encrypts with ${id}; \`keyring use\` another key first`);
  const using = peers.filter(({ gossipKeys }) => gossipKeys[0] === id);
  if (using.length > 0) {
    throw new InputError(
      `removing ${id} would cut off ${namesOf(using).join(", ")}; run \`keyring use\` there first, or pass --force`,
    );
  }
  return [lines.filter((line) => idOf(line) !== id), `Removed ${id}.`];
}

async function writeSecret(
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
function keyUsage(ids: readonly string[], mesh: MeshStatus | undefined) {
  const peers = peersOf(mesh);
  return [...new Set([...ids, ...peers.flatMap(({ gossipKeys }) => gossipKeys)])].map((id) => ({
    id,
    here: id === ids[0] ? "primary" : ids.includes(id) ? "installed" : "missing",
    primaryIn: namesOf(peers.filter(({ gossipKeys }) => gossipKeys[0] === id)),
    missingIn: namesOf(peers.filter(({ gossipKeys }) => !gossipKeys.includes(id))),
  }));
}

function usageText(keys: ReturnType<typeof keyUsage>): string[] {
  const cell = (names: string[]) =>
    names.length > 4 ? `${names.slice(0, 3).join(",")} and ${names.length - 3} more` : names.join(",") || "-";
  const rows = keys.map((key) => [key.id, key.here, cell(key.primaryIn), cell(key.missingIn)]);
  return table([["ID", "HERE", "PRIMARY IN", "MISSING IN"], ...rows]);
}
