/**
 * IP addresses with strict parsing, one canonical text and a total order.
 *
 * The parser accepts dotted quads without leading zeros and RFC 4291 text for IPv6. It rejects octal,
 * hexadecimal, short forms and zones, because tools disagree on what they mean.
 */

export type Family = 4 | 6;

export const FAMILIES: readonly Family[] = [4, 6];

/** The upper 96 bits of an IPv4-mapped IPv6 address, `::ffff:0:0/96` (RFC 4291 §2.5.5.2). */
const MAPPED = 0xffffn;

const ZERO = 0x30;
const DOT = 0x2e;

/**
 * `text` is canonical (RFC 5952 for IPv6), so two addresses are equal exactly when their texts are. IPv4
 * values are numbers because every bigint is a heap allocation, and planning compares many addresses.
 */
export type Address =
  | { readonly family: 4; readonly value: number; readonly text: string }
  | { readonly family: 6; readonly value: bigint; readonly text: string };

export function familyBits(family: Family): 32 | 128 {
  return family === 4 ? 32 : 128;
}

/** Returns undefined for invalid text. An IPv4-mapped IPv6 address stays IPv6. */
export function parseAddress(text: string): Address | undefined {
  const v4 = parseV4(text);
  // Format the text again: V8 substrings keep the whole source string in memory.
  if (v4 !== undefined) return makeV4(v4);
  const v6 = parseV6(text);
  return v6 === undefined ? undefined : makeV6(v6);
}

/** @throws RangeError if the value does not fit the family. Do not pass unvalidated input. */
export function makeAddress(family: Family, value: number | bigint): Address {
  if (value < 0 || value >= 2 ** familyBits(family)) {
    throw new RangeError(`cannot make an IPv${family} address: out of range (${value})`);
  }
  return family === 4 ? makeV4(Number(value)) : makeV6(BigInt(value));
}

function makeV4(value: number): Address {
  return { family: 4, value, text: formatV4(value) };
}

function makeV6(value: bigint): Address {
  return { family: 6, value, text: formatV6(value) };
}

/** Reads 4 or 16 bytes in network order; undefined for any other length. */
export function addressFromBytes(bytes: Uint8Array): Address | undefined {
  if (bytes.length === 4) return makeV4(bytes.reduce((number, byte) => number * 256 + byte, 0));
  if (bytes.length !== 16) return undefined;
  let value = 0n;
  for (const byte of bytes) value = (value << 8n) | BigInt(byte);
  return makeV6(value);
}

/** 4 or 16 bytes in network order. */
export function addressToBytes(address: Address): Uint8Array {
  const bytes = new Uint8Array(familyBits(address.family) / 8);
  if (address.family === 4) {
    for (let i = 0; i < 4; i++) bytes[i] = address.value >>> (24 - 8 * i);
    return bytes;
  }
  let value = address.value;
  for (let i = bytes.length - 1; i >= 0; i--) {
    bytes[i] = Number(value & 0xffn);
    value >>= 8n;
  }
  return bytes;
}

/** IPv4 before IPv6, then by number. */
export function compareAddresses(a: Address, b: Address): number {
  if (a.family !== b.family) return a.family - b.family;
  return a.value < b.value ? -1 : a.value > b.value ? 1 : 0;
}

/** Avoids regular expressions and splitting: a large mesh parses about 50,000 addresses per reconcile. */
function parseV4(text: string): number | undefined {
  let value = 0;
  let dots = 0;
  let byte = -1;
  for (let at = 0; at < text.length; at++) {
    const digit = text.charCodeAt(at) - ZERO;
    if (digit === DOT - ZERO && byte >= 0 && dots < 3) {
      value = value * 256 + byte;
      dots += 1;
      byte = -1;
      continue;
    }
    const isDigit = digit >= 0 && digit <= 9;
    // `byte === 0` means that this digit follows a leading zero.
    if (!isDigit || byte === 0) return undefined;
    byte = byte < 0 ? digit : byte * 10 + digit;
    if (byte > 255) return undefined;
  }
  return dots === 3 && byte >= 0 ? value * 256 + byte : undefined;
}

function parseV6(text: string): bigint | undefined {
  if (!text.includes(":") || text.length > 45) return undefined;
  const halves = text.split("::");
  if (halves.length > 2) return undefined;
  const head = parseGroups(halves[0] ?? "", halves.length === 1);
  const tail = halves.length === 2 ? parseGroups(halves[1] ?? "", true) : [];
  if (head === undefined || tail === undefined) return undefined;
  const missing = 8 - head.length - tail.length;
  if (halves.length === 1 ? missing !== 0 : missing < 1) return undefined;
  const groups = [...head, ...new Array<number>(missing).fill(0), ...tail];
  return groups.reduce((value, group) => (value << 16n) | BigInt(group), 0n);
}

/** Parses colon-separated groups. With `quadAllowed`, the last one may be a dotted quad. */
function parseGroups(text: string, quadAllowed: boolean): number[] | undefined {
  if (text === "") return [];
  const parts = text.split(":");
  const groups: number[] = [];
  for (const [index, part] of parts.entries()) {
    if (/^[0-9a-fA-F]{1,4}$/.test(part)) {
      groups.push(Number.parseInt(part, 16));
      continue;
    }
    const quad = quadAllowed && index === parts.length - 1 ? parseV4(part) : undefined;
    if (quad === undefined) return undefined;
    groups.push(Math.floor(quad / 65536), quad % 65536);
  }
  return groups;
}

function formatV4(value: number): string {
  return `${value >>> 24}.${(value >>> 16) & 255}.${(value >>> 8) & 255}.${value & 255}`;
}

/**
 * Formats as RFC 5952 requires: lower case, no leading zeros, `::` for the first longest run of two or more
 * zero groups, and a dotted quad for IPv4-mapped addresses.
 */
function formatV6(value: bigint): string {
  if (value >> 32n === MAPPED) return `::ffff:${formatV4(Number(value & 0xffffffffn))}`;
  const groups: number[] = [];
  for (let shift = 112n; shift >= 0n; shift -= 16n) groups.push(Number((value >> shift) & 0xffffn));
  let start = -1;
  let length = 1;
  for (let i = 0; i < 8; i++) {
    let run = 0;
    while (i + run < 8 && groups[i + run] === 0) run++;
    if (run > length) {
      start = i;
      length = run;
    }
  }
  const hex = groups.map((group) => group.toString(16));
  if (start < 0) return hex.join(":");
  return `${hex.slice(0, start).join(":")}::${hex.slice(start + length).join(":")}`;
}
