/** `kgctl meshmesh keyring`: rotates the gossip keys in one cluster's Secret. */
import { randomBytes } from "node:crypto";
import { existsSync } from "node:fs";
import {
  addKeys,
  deployedFlags,
  find,
  findStatus,
  hasKey,
  keyIdOf,
  keysOf,
  keyUsage,
  peersOf,
  removeKey,
  secretText,
  useKey,
  writeKeyring,
} from "../../../inspection/meshmesh/index.ts";
import { SECRETS } from "../../../kube/index.ts";
import { decodeText } from "../../../kube/yaml/index.ts";
import { KEYRING } from "../../../meshmesh/model/index.ts";
import { InputError } from "../../../runtime/index.ts";
import { defineAction } from "../../framework/command.ts";
import { EXIT, UsageError } from "../../framework/errors.ts";
import { booleanFlag, OUTPUT_FLAG } from "../../framework/flag-types.ts";
import type { Io } from "../../framework/io.ts";
import { jsonLines, table } from "../../output/text.ts";
import { FLAGS, KEY_SECRET_FLAG, withMeshmesh } from "./flags.ts";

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
          ? addKeys(edit, await readKeys(io, operand))
          : (operation === "use" ? useKey : removeKey)(edit, await readId(io, operand, ids));
      if (next !== lines) await writeKeyring(installation, name, secret, `${next.join("\n")}\n`);
      if (next !== lines && secret?.metadata.labels?.["app.kubernetes.io/managed-by"] === "Helm") {
        io.printError(
          "Warning: Helm manages this Secret. Change gossip.keys too, or an upgrade will undo this.",
        );
      }
      const keys = keyUsage([...new Set(next.flatMap((line) => keyIdOf(line) ?? []))], mesh);
      io.print(values.output === "json" ? jsonLines({ keys }) : message);
      return EXIT.ok;
    });
  },
});

/** Base64 of 16, 24 or 32 bytes, unless a file has that name. */
const looksLikeKey = (text: string) =>
  /^(?:[A-Za-z0-9+/]{22}|[A-Za-z0-9+/]{32}|[A-Za-z0-9+/]{43})=*$/.test(text) && !existsSync(text);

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

function usageText(keys: ReturnType<typeof keyUsage>): string[] {
  const cell = (names: string[]) =>
    names.length > 4 ? `${names.slice(0, 3).join(",")} and ${names.length - 3} more` : names.join(",") || "-";
  const rows = keys.map((key) => [key.id, key.here, cell(key.primaryIn), cell(key.missingIn)]);
  return table([["ID", "HERE", "PRIMARY IN", "MISSING IN"], ...rows]);
}
