/** CIDR prefixes in canonical form, and interface addresses. */
import { type Address, type Family, familyBits, makeAddress, parseAddress } from "./address.ts";

/** A network. Host bits are always zero, so two prefixes are equal exactly when their texts are. */
export interface Prefix {
  readonly family: Family;
  readonly base: Address;
  readonly length: number;
  readonly text: string;
}

/** An address with its prefix length and host bits, such as `10.0.0.5/24`. */
export interface InterfaceAddress {
  readonly address: Address;
  readonly length: number;
  readonly text: string;
}

/** Parses `address/length` and clears the host bits; undefined when the text is not a CIDR. */
export function parsePrefix(text: string): Prefix | undefined {
  const address = parseAddressPart(text);
  const length = address && parseLengthPart(text, address.family);
  return address === undefined || length === undefined ? undefined : makePrefix(address, length);
}

/** Parses `address/length` and keeps the host bits; undefined when the text is not a CIDR. */
export function parseInterfaceAddress(text: string): InterfaceAddress | undefined {
  const address = parseAddressPart(text);
  const length = address && parseLengthPart(text, address.family);
  return address === undefined || length === undefined ? undefined : interfaceAddress(address, length);
}

/** @throws RangeError if the length is invalid for the family. Do not pass unvalidated input. */
export function interfaceAddress(address: Address, length: number): InterfaceAddress {
  checkLength(address, length);
  return { address, length, text: `${address.text}/${length}` };
}

/**
 * Returns the network of `length` bits that contains the address.
 * @throws RangeError if the length is invalid for the family. Do not pass unvalidated input.
 */
export function makePrefix(address: Address, length: number): Prefix {
  checkLength(address, length);
  const base = withoutHostBits(address, length);
  return { family: address.family, base, length, text: `${base.text}/${length}` };
}

/** The /32 or /128 prefix of an address. */
export function hostPrefix(address: Address): Prefix {
  return makePrefix(address, familyBits(address.family));
}

/** Whether the prefix is a single address. */
export function isHostPrefix({ family, length }: Prefix): boolean {
  return length === familyBits(family);
}

export function networkOf({ address, length, text }: InterfaceAddress): Prefix {
  const base = withoutHostBits(address, length);
  return { family: address.family, base, length, text: base === address ? text : `${base.text}/${length}` };
}

/** The last address of a prefix (the broadcast address of an IPv4 network). */
export function lastAddress({ family, base, length }: Prefix): Address {
  return makeAddress(family, BigInt(base.value) + (1n << BigInt(familyBits(family) - length)) - 1n);
}

/** The address `offset` (a whole number) after the base; undefined when that lies outside the prefix. */
export function addressAt(prefix: Prefix, offset: number): Address | undefined {
  const { family, base, length } = prefix;
  if (offset < 0 || offset >= 2 ** (familyBits(family) - length)) return undefined;
  return makeAddress(family, base.family === 4 ? base.value + offset : base.value + BigInt(offset));
}

export function containsAddress({ base, length }: Prefix, address: Address): boolean {
  return shareNetwork(base, address, length);
}

/** Whether the first `length` bits of two addresses are equal. */
export function shareNetwork(a: Address, b: Address, length: number): boolean {
  // JavaScript shifts modulo 32, so a shift by 32 would do nothing.
  if (length === 0) return a.family === b.family;
  if (a.family === 4) return b.family === 4 && (a.value ^ b.value) >>> (32 - length) === 0;
  return b.family === 6 && (a.value ^ b.value) >> BigInt(128 - length) === 0n;
}

/** Whether `outer` contains or equals `inner`. */
export function containsPrefix(outer: Prefix, inner: Prefix): boolean {
  return outer.length <= inner.length && containsAddress(outer, inner.base);
}

/** Whether two prefixes share an address, which means that one contains the other. */
export function overlaps(a: Prefix, b: Prefix): boolean {
  return containsPrefix(a, b) || containsPrefix(b, a);
}

/** Sorts by family, base address and length, so a prefix precedes every prefix inside it. */
export function comparePrefixes(a: Prefix, b: Prefix): number {
  // The planner spends much of its time here, and the agent runs without a compiler that would inline a call.
  const first = a.base.value;
  const second = b.base.value;
  return a.family - b.family || (first < second ? -1 : first > second ? 1 : a.length - b.length);
}

/** Returns the same object if no host bits are set, which is the common case. */
function withoutHostBits(address: Address, length: number): Address {
  if (address.family === 4) {
    const hostBits = address.value % 2 ** (32 - length);
    return hostBits === 0 ? address : makeAddress(4, address.value - hostBits);
  }
  const shift = BigInt(128 - length);
  const value = (address.value >> shift) << shift;
  return value === address.value ? address : makeAddress(6, value);
}

function parseAddressPart(text: string): Address | undefined {
  const slash = text.indexOf("/");
  return slash < 0 ? undefined : parseAddress(text.slice(0, slash));
}

function parseLengthPart(text: string, family: Family): number | undefined {
  const digits = text.slice(text.indexOf("/") + 1);
  if (!/^(0|[1-9]\d{0,2})$/.test(digits)) return undefined;
  const length = Number(digits);
  return length > familyBits(family) ? undefined : length;
}

function checkLength(address: Address, length: number): void {
  if (Number.isInteger(length) && length >= 0 && length <= familyBits(address.family)) return;
  throw new RangeError(`invalid prefix length ${length} for ${address.text}`);
}

/** Whether the prefix stands for a part of the internet, like 128.0.0.0/1, rather than for a network. */
export function isCatchAll({ length }: Prefix): boolean {
  return length < 8;
}
