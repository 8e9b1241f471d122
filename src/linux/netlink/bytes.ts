/** Netlink encoding: host byte order, with attributes padded to four bytes (RFC 3549, linux/netlink.h). */
import { endianness } from "node:os";

const IS_LITTLE_ENDIAN = endianness() === "LE";

/** Clears the "nested" and "network byte order" flags of an attribute type. */
const TYPE_MASK = 0x3fff;
const NESTED = 0x8000;
const ATTRIBUTE_HEADER = 4;

/**
 * The longest route request is 60 bytes. V8 keeps typed arrays of up to 64 bytes on its heap, which avoids an
 * external allocation for each of thousands of routes.
 */
const INITIAL_CAPACITY = 64;

/**
 * A growing buffer. Numbers are in host byte order unless the method name ends in `be`. It does not use a
 * DataView, which would add one object to each of thousands of messages.
 */
export class ByteWriter {
  #bytes = new Uint8Array(INITIAL_CAPACITY);
  #length = 0;

  get length(): number {
    return this.#length;
  }

  /** Returns a view of the bytes written so far. Further writes may invalidate it. */
  finish(): Uint8Array {
    return this.#bytes.subarray(0, this.#length);
  }

  u8(value: number): this {
    const at = this.#advance(1);
    this.#bytes[at] = value;
    return this;
  }

  u16(value: number): this {
    const at = this.#advance(2);
    writeU16(this.#bytes, at, value);
    return this;
  }

  u32(value: number): this {
    const at = this.#advance(4);
    writeU32(this.#bytes, at, value);
    return this;
  }

  u16be(value: number): this {
    const at = this.#advance(2);
    this.#bytes[at] = value >>> 8;
    this.#bytes[at + 1] = value;
    return this;
  }

  u32be(value: number): this {
    return this.u16be(value >>> 16).u16be(value & 0xffff);
  }

  raw(bytes: Uint8Array): this {
    const at = this.#advance(bytes.length);
    this.#bytes.set(bytes, at);
    return this;
  }

  /** Pads with zeros to a multiple of four bytes. */
  pad(): this {
    this.#advance((4 - (this.#length % 4)) % 4);
    return this;
  }

  attribute(type: number, bytes: Uint8Array): this {
    this.u16(ATTRIBUTE_HEADER + bytes.length).u16(type);
    return this.raw(bytes).pad();
  }

  attributeU8(type: number, value: number): this {
    this.u16(ATTRIBUTE_HEADER + 1).u16(type);
    return this.u8(value).pad();
  }

  attributeU16(type: number, value: number): this {
    this.u16(ATTRIBUTE_HEADER + 2).u16(type);
    return this.u16(value).pad();
  }

  attributeU32(type: number, value: number): this {
    this.u16(ATTRIBUTE_HEADER + 4).u16(type);
    return this.u32(value);
  }

  /** Writes a NUL-terminated string attribute. */
  attributeText(type: number, text: string): this {
    return this.attribute(type, new TextEncoder().encode(`${text}\0`));
  }

  /** Writes a nested attribute. `write` adds its content. */
  nested(type: number, write: (into: this) => void): this {
    const start = this.#length;
    this.u16(0).u16(type | NESTED);
    write(this);
    writeU16(this.#bytes, start, this.#length - start);
    return this.pad();
  }

  #advance(count: number): number {
    const at = this.#length;
    const needed = at + count;
    if (needed > this.#bytes.length) {
      const larger = new Uint8Array(Math.max(needed, this.#bytes.length * 2));
      larger.set(this.#bytes);
      this.#bytes = larger;
    }
    this.#length = needed;
    return at;
  }
}

export interface Attribute {
  readonly type: number;
  /** A view into the message. */
  readonly data: Uint8Array;
}

/** Lists the attributes in order, stopping at the first one with an invalid length. */
export function listAttributes(bytes: Uint8Array): Attribute[] {
  const found: Attribute[] = [];
  eachAttribute(bytes, 0, (type, start, end) => found.push({ type, data: bytes.subarray(start, end) }));
  return found;
}

/** Like `listAttributes`, but starts at offset `at` and allocates nothing. `visit` receives data offsets. */
export function eachAttribute(
  bytes: Uint8Array,
  at: number,
  visit: (type: number, start: number, end: number) => void,
): void {
  let next = at;
  while (next + ATTRIBUTE_HEADER <= bytes.length) {
    const length = u16At(bytes, next);
    if (length < ATTRIBUTE_HEADER || next + length > bytes.length) return;
    visit(u16At(bytes, next + 2) & TYPE_MASK, next + ATTRIBUTE_HEADER, next + length);
    next += align(length);
  }
}

/** Indexes attributes by type. If a type is repeated, the last one wins, as in the kernel. */
export function readAttributes(bytes: Uint8Array): Map<number, Uint8Array> {
  const found = new Map<number, Uint8Array>();
  for (const { type, data } of listAttributes(bytes)) found.set(type, data);
  return found;
}

/** Like the other integer readers, returns undefined if the input is too short. */
export function readU32(bytes: Uint8Array | undefined, at = 0): number | undefined {
  if (bytes === undefined || at + 4 > bytes.length) return undefined;
  return u32At(bytes, at);
}

export function readI32(bytes: Uint8Array | undefined, at = 0): number | undefined {
  if (bytes === undefined || at + 4 > bytes.length) return undefined;
  return u32At(bytes, at) | 0;
}

export function readU16(bytes: Uint8Array | undefined, at = 0): number | undefined {
  if (bytes === undefined || at + 2 > bytes.length) return undefined;
  return u16At(bytes, at);
}

export function readU64(bytes: Uint8Array | undefined, at = 0): bigint | undefined {
  if (bytes === undefined || at + 8 > bytes.length) return undefined;
  const first = BigInt(u32At(bytes, at));
  const second = BigInt(u32At(bytes, at + 4));
  return IS_LITTLE_ENDIAN ? first | (second << 32n) : (first << 32n) | second;
}

/** Reads a NUL-terminated string. */
export function readText(bytes: Uint8Array | undefined): string | undefined {
  if (bytes === undefined) return undefined;
  const end = bytes.indexOf(0);
  return new TextDecoder().decode(end < 0 ? bytes : bytes.subarray(0, end));
}

/** Rounds up to a multiple of four. */
export function align(length: number): number {
  return (length + 3) & ~3;
}

function u16At(bytes: Uint8Array, at: number): number {
  const first = bytes[at] ?? 0;
  const second = bytes[at + 1] ?? 0;
  return IS_LITTLE_ENDIAN ? first | (second << 8) : (first << 8) | second;
}

function u32At(bytes: Uint8Array, at: number): number {
  const first = u16At(bytes, at);
  const second = u16At(bytes, at + 2);
  return (IS_LITTLE_ENDIAN ? first | (second << 16) : (first << 16) | second) >>> 0;
}

function writeU16(bytes: Uint8Array, at: number, value: number): void {
  bytes[at] = IS_LITTLE_ENDIAN ? value : value >>> 8;
  bytes[at + 1] = IS_LITTLE_ENDIAN ? value >>> 8 : value;
}

function writeU32(bytes: Uint8Array, at: number, value: number): void {
  writeU16(bytes, at, IS_LITTLE_ENDIAN ? value : value >>> 16);
  writeU16(bytes, at + 2, IS_LITTLE_ENDIAN ? value >>> 16 : value);
}
