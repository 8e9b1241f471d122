/** WireGuard keys. Public keys are strings. Private and preshared keys use a type that cannot be printed. */

declare const publicKeyBrand: unique symbol;
/** A public key: canonical standard base64 of 32 bytes, not all zero. Equal keys have equal text. */
export type PublicKey = string & { readonly [publicKeyBrand]: true };

/** Base64 of 32 bytes is 44 characters that end in one `=`; the last digit carries only four bits. */
const KEY_TEXT = /^[A-Za-z0-9+/]{42}[AEIMQUYcgkosw048]=$/;
const ZERO_KEY = `${"A".repeat(43)}=`;

export function parsePublicKey(text: string): PublicKey | undefined {
  return KEY_TEXT.test(text) && text !== ZERO_KEY ? (text as PublicKey) : undefined;
}

/** Returns undefined unless there are 32 bytes that are not all zero. */
export function publicKeyFromBytes(bytes: Uint8Array): PublicKey | undefined {
  return bytes.length === 32 ? parsePublicKey(toBase64(bytes)) : undefined;
}

export function publicKeyToBytes(key: PublicKey): Uint8Array {
  return fromBase64(key);
}

/**
 * A private or preshared key. String conversion, JSON and `util.inspect` all give `(hidden)`. Only the
 * `reveal` methods return the key, so a search for that word finds every use.
 */
export class SecretKey {
  readonly #bytes: Uint8Array;

  private constructor(bytes: Uint8Array) {
    this.#bytes = bytes;
  }

  /** Takes 32 bytes; undefined for any other length. */
  static fromBytes(bytes: Uint8Array): SecretKey | undefined {
    return bytes.length === 32 ? new SecretKey(Uint8Array.from(bytes)) : undefined;
  }

  /** Parses base64 of 32 bytes (surrounding white space is ignored); undefined for anything else. */
  static parse(text: string): SecretKey | undefined {
    const trimmed = text.trim();
    return KEY_TEXT.test(trimmed) ? new SecretKey(fromBase64(trimmed)) : undefined;
  }

  /** Use only to configure a device, write a key file or derive another key. */
  reveal(): Uint8Array {
    return Uint8Array.from(this.#bytes);
  }

  /** Returns base64. Use only for a key file or a WireGuard configuration file. */
  revealText(): string {
    return toBase64(this.#bytes);
  }

  /**
   * Clamps a private key as WireGuard does (RFC 7748 §5). Compare private keys in this form: a device reports
   * the clamped key, but a key file may hold an unclamped one. Preshared keys are never clamped.
   */
  clamped(): SecretKey {
    const bytes = this.reveal();
    bytes[0] = (bytes[0] ?? 0) & 248;
    bytes[31] = ((bytes[31] ?? 0) & 127) | 64;
    return new SecretKey(bytes);
  }

  /** Compares in constant time. */
  equals(other: SecretKey | undefined): boolean {
    if (other === undefined) return false;
    let difference = 0;
    for (const [i, byte] of this.#bytes.entries()) difference |= byte ^ (other.#bytes[i] ?? 0);
    return difference === 0;
  }

  isZero(): boolean {
    return this.#bytes.every((byte) => byte === 0);
  }

  toString(): string {
    return "(hidden)";
  }

  toJSON(): string {
    return "(hidden)";
  }

  [Symbol.for("nodejs.util.inspect.custom")](): string {
    return "(hidden)";
  }
}

/** Maps the all-zero key, which WireGuard uses for "no key", to undefined. */
export function nonZeroKey(key: SecretKey | undefined): SecretKey | undefined {
  return key?.isZero() === true ? undefined : key;
}

function toBase64(bytes: Uint8Array): string {
  return btoa(String.fromCharCode(...bytes));
}

function fromBase64(text: string): Uint8Array {
  return Uint8Array.from(atob(text), (char) => char.charCodeAt(0));
}
