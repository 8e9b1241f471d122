import assert from "node:assert/strict";
import { describe, it } from "node:test";
import fc from "fast-check";
import { parsePrefix } from "../../ip/index.ts";
import { CIDR_RULE, MAX_CIDR_LENGTH } from "./cidr-rule.ts";

/** The subset of CEL that the rule uses is also valid JavaScript, so the tests run the rule itself. */
const rule = new Function("self", `return ${CIDR_RULE.rule}`);

function isAccepted(text: string): boolean {
  return rule({
    matches: (pattern: string) => new RegExp(pattern, "u").test(text),
    contains: (part: string) => text.includes(part),
  });
}

describe("the CIDR validation rule", () => {
  const valid = [
    "0.0.0.0/0",
    "10.1.0.0/16",
    "10.0.1.5/16",
    "255.255.255.255/32",
    "::/0",
    "fd00::/48",
    "FD00::1/64",
    "1:2:3:4:5:6:7:8/128",
    "1:2:3:4:5:6:7::/112",
    "::2:3:4:5:6:7:8/100",
    "1::8/99",
    "::ffff:10.0.0.0/104",
    "64:ff9b::192.0.2.0/120",
  ];
  const invalid = [
    "",
    "10.0.0.1",
    "10.0.0.0/33",
    "10.0.0/24",
    "010.0.0.0/8",
    "256.0.0.0/8",
    "10.0.0.0/08",
    " 10.0.0.0/8",
    "10.0.0.0/8\n",
    "fd00::/129",
    "fd00::1::/64",
    "1:2:3:4:5:6:7:8:9/64",
    "1:2:3:4:5:6:7/64",
    "fd00:/64",
    "fe80::1%eth0/64",
    "1:2:3:4::5:6:7:8/64",
    "/64",
    ":/64",
    ":::/64",
    "not-a-cidr",
  ];
  for (const text of valid) it(`accepts ${text}`, () => assert.ok(isAccepted(text)));
  for (const text of invalid) it(`rejects ${JSON.stringify(text)}`, () => assert.ok(!isAccepted(text)));

  it("agrees with parsePrefix, except that it may accept invalid IPv6 with an embedded IPv4 address", () => {
    const part = fc.constantFrom(
      ..."0 1 9 10 255 256 ffff f :: : . / /16 /32 /64 /128 10.1.2.3 fd00:".split(" "),
    );
    const text = fc.oneof(
      fc.array(part, { maxLength: 14 }).map((parts) => parts.join("")),
      fc.tuple(fc.ipV4(), fc.nat(40)).map(([address, length]) => `${address}/${length}`),
      fc.tuple(fc.ipV6(), fc.nat(140)).map(([address, length]) => `${address}/${length}`),
    );
    fc.assert(
      fc.property(text, (given) => {
        const isNetwork = parsePrefix(given) !== undefined;
        const isMixed = given.includes(":") && given.includes(".");
        if (isNetwork || !isMixed) assert.equal(isAccepted(given), isNetwork);
        if (isNetwork) assert.ok(given.length <= MAX_CIDR_LENGTH);
      }),
      { numRuns: 2_000 },
    );
  });
});
