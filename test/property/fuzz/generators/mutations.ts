/** Generates malformed input, by mutating valid samples and from fixed pathological cases. */
import fc from "fast-check";

/** One mutation. `at` wraps around and `length` is clipped, so that it applies to input of any size. */
interface Mutation {
  readonly kind: "flip" | "set" | "set16" | "set32" | "cut" | "drop" | "insert" | "double" | "zero";
  readonly at: number;
  readonly length: number;
  readonly value: number;
}

/** Boundary values for lengths, counts and offsets. */
const EDGES = [
  0, 1, 2, 3, 4, 5, 7, 8, 15, 16, 0x7f, 0x80, 0xff, 0x100, 0x7fff, 0x8000, 0xffff, 0x7fffffff, 0xffffffff,
];

/** Generates samples with up to six mutations, and occasionally random bytes. */
export function mutatedBytes(samples: readonly Uint8Array[]): fc.Arbitrary<Uint8Array> {
  const damaged = fc
    .tuple(fc.constantFrom(...samples), fc.array(mutation(), { minLength: 0, maxLength: 6 }))
    .map(([sample, mutations]) => mutations.reduce(applyMutation, Uint8Array.from(sample)));
  return fc.oneof(
    { weight: 9, arbitrary: damaged },
    { weight: 1, arbitrary: fc.uint8Array({ maxLength: 300 }) },
  );
}

/**
 * Mutates the samples' UTF-8 bytes, which can split characters, and inserts tokens that parsers treat
 * specially.
 */
export function mutatedText(samples: readonly string[]): fc.Arbitrary<string> {
  const bytes = mutatedBytes(samples.map((text) => new TextEncoder().encode(text)));
  const plain = bytes.map((value) => Buffer.from(value).toString("utf8"));
  const withToken = fc.tuple(plain, fc.nat(), fc.constantFrom(...SPECIAL_TOKENS)).map(([text, at, token]) => {
    const position = at % (text.length + 1);
    return text.slice(0, position) + token + text.slice(position);
  });
  return fc.oneof(
    { weight: 4, arbitrary: plain },
    { weight: 4, arbitrary: withToken },
    { weight: 1, arbitrary: fc.string() },
  );
}

const SPECIAL_TOKENS = [
  "\0",
  "\n",
  "\r\n\r\n",
  '"',
  "\\u0000",
  "\\ud800",
  "\u{10ffff}",
  "\ufeff",
  "__proto__",
  "constructor",
  "toString",
  "-1",
  "1e999",
  "NaN",
  "9".repeat(400),
  "a".repeat(3_000),
  "[".repeat(200),
  '{"a":'.repeat(200),
  "&a [*a]",
  "%ZZ",
  "../../..",
  "=",
  ",",
  "::",
  "/0",
  "\u202e",
];

/** JSON that is deeply nested, oversized, empty or aimed at prototypes. */
export const NASTY_JSON: readonly string[] = [
  "[".repeat(100_000),
  `${"[".repeat(50_000)}${"]".repeat(50_000)}`,
  `${'{"a":'.repeat(50_000)}1${"}".repeat(50_000)}`,
  `{"__proto__":{"polluted":true},"constructor":{"prototype":{"polluted":true}}}`,
  `"${"\\ud800".repeat(1_000)}"`,
  "9".repeat(100_000),
  "null",
  "",
  "\ufeff{}",
];

/** The same for YAML, including exponentially expanding and self-referencing aliases. */
export const NASTY_YAML: readonly string[] = [
  [
    "a0: &a0 [x]",
    ...Array.from({ length: 40 }, (_, i) => `a${i + 1}: &a${i + 1} [*a${i}, *a${i}]`),
    "kind: *a40",
    "items: *a40",
    "current-context: *a40",
  ].join("\n"),
  "kind: List\nitems: &a [*a]\n",
  "a: &a {b: *a}\n",
  "- ".repeat(20_000),
  `${"[".repeat(20_000)}${"]".repeat(20_000)}`,
  "? ".repeat(5_000),
  "<<: {a: 1}\n",
  "!!js/function 'x'\n",
  "%YAML 9.9\n---\n",
  "--- &a\n".repeat(1_000),
];

function mutation(): fc.Arbitrary<Mutation> {
  return fc.record({
    kind: fc.constantFrom<Mutation["kind"][]>(
      "flip",
      "set",
      "set16",
      "set32",
      "cut",
      "drop",
      "insert",
      "double",
      "zero",
    ),
    at: fc.nat(100_000),
    length: fc.constantFrom(1, 2, 4, 8, 33, 300),
    value: fc.oneof(fc.constantFrom(...EDGES), fc.nat(0xffffffff)),
  });
}

function applyMutation(bytes: Uint8Array, { kind, at, length, value }: Mutation): Uint8Array {
  if (bytes.length === 0) return bytes;
  const from = at % bytes.length;
  const to = Math.min(from + length, bytes.length);
  const copy = Uint8Array.from(bytes);
  const view = new DataView(copy.buffer);
  // Netlink length fields are at even offsets.
  const even = from & ~1;
  switch (kind) {
    case "flip":
      view.setUint8(from, view.getUint8(from) ^ (1 << (value & 7)));
      return copy;
    case "set":
      view.setUint8(from, value & 0xff);
      return copy;
    case "set16":
      if (even + 2 <= copy.length) view.setUint16(even, value & 0xffff, true);
      return copy;
    case "set32":
      if (even + 4 <= copy.length) view.setUint32(even, value >>> 0, true);
      return copy;
    case "zero":
      return copy.fill(0, from, to);
    case "cut":
      return copy.subarray(0, from);
    case "drop":
      return joined(copy.subarray(0, from), copy.subarray(to));
    case "insert":
      return joined(copy.subarray(0, from), new Uint8Array(length).fill(value & 0xff), copy.subarray(from));
    case "double":
      return joined(copy.subarray(0, to), copy.subarray(from));
  }
}

function joined(...parts: readonly Uint8Array[]): Uint8Array {
  return Uint8Array.from(Buffer.concat(parts));
}
