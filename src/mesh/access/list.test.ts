import assert from "node:assert/strict";
import { test } from "node:test";
import { accessEntryTexts, readAccessList, readExpiry } from "./list.ts";

const texts = (...entries: string[]) => readAccessList(entries).allow.map(({ text }) => text);

test("entries have one canonical form, which reads back as itself", () => {
  for (const [written, canonical] of Object.entries({
    "10.96.4.7:5432/tcp": "10.96.4.7:5432/tcp",
    " 10.96.4.7/32:5432-5432/TCP ": "10.96.4.7:5432/tcp",
    "10.0.3.0/24:8000-8099/udp": "10.0.3.0/24:8000-8099/udp",
    "10.0.3.0/24/icmp": "10.0.3.0/24/icmp",
    "0.0.0.0/0": "0.0.0.0/0",
    "FD00:0::7": "fd00::7",
    "[fd00::7]": "fd00::7",
    "fd00::/64/tcp": "fd00::/64/tcp",
    "[fd00::/64]:443/sctp": "[fd00::/64]:443/sctp",
    "Mesh:53/udp": "mesh:53/udp",
    internet: "internet",
  })) {
    assert.deepEqual(texts(written), [canonical]);
    assert.deepEqual(texts(canonical), [canonical]);
  }
});

test("one invalid entry makes the list allow nothing, and the error says what to write", () => {
  for (const [entry, error] of Object.entries({
    "10.0.0.7:443": /must end in \/tcp/,
    "10.0.0.7:443/icmp": /must end in \/tcp/,
    "10.0.0.7:0/tcp": /port from 1 to 65535/,
    "10.0.0.7:/tcp": /port from 1 to 65535/,
    "10.0.0.7:90-80/tcp": /port from 1 to 65535/,
    "10.0.0.7:1-2-3/tcp": /port from 1 to 65535/,
    "10.0.0.7:443/https": /unknown protocol/,
    "10.0.0.7/8": /write 10\.0\.0\.7 or 10\.0\.0\.0\/8/,
    "db.example:5432/tcp": /is not an address/,
    '10.0.0.7" accept': /is not an address/,
    "": /is not an address/,
  })) {
    const { allow, errors } = readAccessList(["mesh", entry]);
    assert.deepEqual(allow, [], entry);
    assert.match(errors.join(), error);
  }
  assert.match(readAccessList(Array(257).fill("mesh")).errors.join(), /the limit is 256/);
});

test("commas and any white space separate entries", () => {
  assert.deepEqual(accessEntryTexts("\uFEFFmesh,\r\n 10.0.0.7\u00a0internet,\n"), [
    "mesh",
    "10.0.0.7",
    "internet",
  ]);
});

test("an expiry needs a real date and a time zone", () => {
  assert.equal(readExpiry("2030-01-01T00:00:00Z"), 1_893_456_000);
  assert.equal(readExpiry("2030-01-01T02:00:00.5+02:00"), 1_893_456_000);
  for (const text of [
    "2030-01-01T00:00:00",
    "2030-01-01",
    "2030-02-30T00:00:00Z",
    "2030-13-01T00:00:00Z",
    "8h",
    "",
  ])
    assert.equal(readExpiry(text), undefined, text);
});
