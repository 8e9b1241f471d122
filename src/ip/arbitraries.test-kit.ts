/** fast-check generators for addresses and prefixes. */
import fc from "fast-check";
import { type Address, type Family, familyBits, makeAddress } from "./address.ts";
import { makePrefix, type Prefix } from "./prefix.ts";

/** Half of the values have few bits set, so that runs of zeros are common. */
export function anyAddress(): fc.Arbitrary<Address> {
  return fc.constantFrom<Family>(4, 6).chain((family) => {
    const highest = (1n << BigInt(familyBits(family))) - 1n;
    const dense = fc.bigInt({ min: 0n, max: highest });
    return fc
      .tuple(dense, dense, fc.boolean())
      .map(([value, mask, sparse]) => makeAddress(family, sparse ? value & mask & (mask >> 13n) : value));
  });
}

export function anyPrefix(): fc.Arbitrary<Prefix> {
  return anyAddress().chain((address) =>
    fc.integer({ min: 0, max: familyBits(address.family) }).map((length) => makePrefix(address, length)),
  );
}

/** The size of the test networks in host bits: 16 addresses, few enough to check each one. */
const CROWDED_BITS = 4;

/** Prefixes inside 10.0.0.0/28 or fd00::/124, so that they often overlap, nest and repeat. */
export function crowdedPrefix(): fc.Arbitrary<Prefix> {
  return fc
    .tuple(
      fc.constantFrom<Family>(4, 6),
      fc.integer({ min: 0, max: 2 ** CROWDED_BITS - 1 }),
      fc.integer({ min: 0, max: CROWDED_BITS }),
    )
    .map(([family, offset, open]) =>
      makePrefix(makeAddress(family, crowdedBase(family) + BigInt(offset)), familyBits(family) - open),
    );
}

/** Every address of the two networks that `crowdedPrefix` draws from. */
export function crowdedAddresses(): Address[] {
  const families: readonly Family[] = [4, 6];
  return families.flatMap((family) =>
    Array.from({ length: 2 ** CROWDED_BITS }, (_, i) => makeAddress(family, crowdedBase(family) + BigInt(i))),
  );
}

function crowdedBase(family: Family): bigint {
  return family === 4 ? 10n << 24n : 0xfd00n << 112n;
}
