/** The node's WireGuard private key, stored in a file that only its owner can read. */
import { createPrivateKey, createPublicKey, generateKeyPairSync, randomUUID } from "node:crypto";
import { link, mkdir, open, readFile, rm, stat } from "node:fs/promises";
import { dirname } from "node:path";
import { errorMessage } from "../../runtime/index.ts";
import { type PublicKey, publicKeyFromBytes, SecretKey } from "../../wireguard/index.ts";

/** The same path as in Kilo, so that a node keeps its key when kg replaces Kilo's agent. */
export const KEY_FILE = "/var/lib/kilo/key";

/**
 * - `KEY_CORRUPT`: the file is not a key. It is never replaced, because a new key disconnects every peer.
 * - `KEY_OPEN`: the file is accessible to group or others.
 * - `KEY_IO`: the file cannot be read or written.
 */
export type KeyFileErrorCode = "KEY_CORRUPT" | "KEY_OPEN" | "KEY_IO";

/** The message never contains the key. */
export class KeyFileError extends Error {
  readonly code: KeyFileErrorCode;

  constructor(code: KeyFileErrorCode, message: string, cause?: unknown) {
    super(message, cause === undefined ? undefined : { cause });
    this.name = "KeyFileError";
    this.code = code;
  }
}

export interface NodeKey {
  readonly privateKey: SecretKey;
  readonly publicKey: PublicKey;
  readonly created: boolean;
}

/**
 * Reads the key, or creates one (directory 0700, file 0600) if the file is missing. An existing file is never
 * written, so it may be read-only. Surrounding whitespace is ignored. Throws `KeyFileError`.
 */
export async function loadOrCreateKey(path: string = KEY_FILE): Promise<NodeKey> {
  const existing = await readKey(path);
  if (existing !== undefined)
    return { privateKey: existing, publicKey: publicKeyOf(existing), created: false };
  const privateKey = generateKey();
  try {
    await mkdir(dirname(path), { recursive: true, mode: 0o700 });
    await writeNew(path, privateKey.revealText());
  } catch (cause) {
    // Another agent created the file first, so use its key.
    const concurrent = hasCode(cause, "EEXIST") ? await readKey(path) : undefined;
    if (concurrent !== undefined)
      return { privateKey: concurrent, publicKey: publicKeyOf(concurrent), created: false };
    throw ioError("write", path, cause);
  }
  return { privateKey, publicKey: publicKeyOf(privateKey), created: true };
}

/** Resolves to undefined if the file does not exist. Throws `KeyFileError`. */
export async function readKey(path: string): Promise<SecretKey | undefined> {
  let text: string;
  try {
    const { mode, size } = await stat(path);
    if ((mode & 0o077) !== 0) throw permissionsError(path, mode);
    if (size > MAX_FILE_BYTES) throw corruptKeyError(path, size);
    text = await readFile(path, "utf8");
  } catch (cause) {
    if (cause instanceof KeyFileError) throw cause;
    if (hasCode(cause, "ENOENT")) return undefined;
    throw ioError("read", path, cause);
  }
  const key = SecretKey.parse(text);
  if (key !== undefined && !key.isZero()) return key;
  throw corruptKeyError(path, text.length);
}

/** A key has 44 characters. The rest allows for whitespace. */
const MAX_FILE_BYTES = 4096;

function corruptKeyError(path: string, characters: number): KeyFileError {
  const advice = "restore it from a backup, or delete it to give this node a new identity";
  return new KeyFileError(
    "KEY_CORRUPT",
    `cannot use key file ${path}: it does not hold a WireGuard key (${characters} characters); ${advice}`,
  );
}

/** Generates a private key, clamped like the output of `wg genkey`. */
export function generateKey(): SecretKey {
  const { d } = generateKeyPairSync("x25519").privateKey.export({ format: "jwk" });
  const bytes = Uint8Array.from(Buffer.from(d ?? "", "base64url"));
  bytes[0] = (bytes[0] ?? 0) & 248;
  bytes[31] = ((bytes[31] ?? 0) & 127) | 64;
  const key = SecretKey.fromBytes(bytes);
  if (key === undefined) throw new KeyFileError("KEY_IO", "cannot generate a key: node:crypto returned none");
  return key;
}

/** PKCS #8 wrapping of a raw X25519 key (RFC 8410). */
const PKCS8_PREFIX = Buffer.from("302e020100300506032b656e04220420", "hex");

/** Derives the X25519 public key (RFC 7748), like `wg pubkey`. */
export function publicKeyOf(privateKey: SecretKey): PublicKey {
  const der = Buffer.concat([PKCS8_PREFIX, privateKey.reveal()]);
  const spki = createPublicKey(createPrivateKey({ key: der, format: "der", type: "pkcs8" })).export({
    format: "der",
    type: "spki",
  });
  const key = publicKeyFromBytes(spki.subarray(-32));
  if (key === undefined)
    throw new KeyFileError("KEY_CORRUPT", "cannot derive a public key: the private key is invalid");
  return key;
}

/** Creates the file atomically, and fails if it exists. Like Kilo, writes no trailing newline. */
async function writeNew(path: string, text: string): Promise<void> {
  const tempPath = `${path}.${process.pid}.${randomUUID()}`;
  const file = await open(tempPath, "wx", 0o600);
  try {
    await file.writeFile(text);
    await file.sync();
    await link(tempPath, path);
  } finally {
    await file.close();
    await rm(tempPath, { force: true });
  }
}

function permissionsError(path: string, mode: number): KeyFileError {
  const octal = (mode & 0o777).toString(8).padStart(4, "0");
  return new KeyFileError(
    "KEY_OPEN",
    `cannot use key file ${path}: it is accessible to other users (mode ${octal}); run "chmod 600 ${path}"`,
  );
}

function ioError(verb: string, path: string, cause: unknown): KeyFileError {
  return new KeyFileError("KEY_IO", `cannot ${verb} key file ${path}: ${errorMessage(cause)}`, cause);
}

function hasCode(error: unknown, code: string): boolean {
  return error instanceof Error && "code" in error && error.code === code;
}
