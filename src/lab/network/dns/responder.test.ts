import assert from "node:assert/strict";
import { describe, test } from "node:test";
import { decode, encode, type RecordType, type StringAnswer } from "dns-packet";
import { EMPTY_ZONE, Responder, type Zone } from "./responder.ts";

const ID = 0x1234;

const ZONE: Zone = {
  ...EMPTY_ZONE,
  names: {
    "one.example": [["198.51.100.1"]],
    "none.example": [[]],
    "cycle.example": [["198.51.100.1"], ["198.51.100.2"], []],
    "both.example": [["198.51.100.1", "2001:db8::1"]],
    "many.example": [Array.from({ length: 200 }, (_, index) => `198.51.100.${index}`)],
  },
};

function query(name: string, type: RecordType = "A"): Buffer {
  return encode({ type: "query", id: ID, questions: [{ name, type }] });
}

function resolve(message: Buffer, { responder = new Responder(), zone = ZONE, maxBytes = 512 } = {}) {
  const bytes = responder.respond(message, zone, maxBytes);
  assert.ok(bytes !== undefined);
  const response = decode(Buffer.from(bytes));
  assert.equal(response.id, ID);
  assert.equal(encode(response).length, bytes.length);
  const addresses = (response.answers as StringAnswer[]).map(({ data }) => data);
  return { rcode: (response.flags ?? 0) & 15, truncated: response.flag_tc, addresses };
}

describe("the DNS responder", () => {
  test("matches names case-insensitively, and echoes the question unchanged", () => {
    const message = query("One.EXAMPLE");
    assert.deepEqual(resolve(message), { rcode: 0, truncated: false, addresses: ["198.51.100.1"] });
    const response = Buffer.from(new Responder().respond(message, ZONE, 512) ?? []);
    assert.deepEqual(response.subarray(12, message.length), message.subarray(12));
  });

  test("returns NXDOMAIN for an unknown name or an empty address list", () => {
    for (const name of ["other.example", "none.example"])
      assert.deepEqual(resolve(query(name)), { rcode: 3, truncated: false, addresses: [] });
  });

  test("cycles through the address lists of a name", () => {
    const responder = new Responder();
    const responses = [1, 2, 3, 4].map(() => resolve(query("cycle.example"), { responder }));
    assert.deepEqual(
      responses.map(({ rcode, addresses }) => [rcode, ...addresses]),
      [[0, "198.51.100.1"], [0, "198.51.100.2"], [3], [0, "198.51.100.1"]],
    );
  });

  test("returns only addresses of the requested family", () => {
    assert.deepEqual(resolve(query("both.example")).addresses, ["198.51.100.1"]);
    assert.deepEqual(resolve(query("both.example", "AAAA")).addresses, ["2001:db8::1"]);
    assert.deepEqual(resolve(query("one.example", "AAAA")), { rcode: 0, truncated: false, addresses: [] });
  });

  test("truncates a response that exceeds the size limit", () => {
    assert.deepEqual(resolve(query("many.example")), { rcode: 0, truncated: true, addresses: [] });
    assert.equal(resolve(query("many.example"), { maxBytes: 65_535 }).addresses.length, 200);
  });

  test("refuses, fails or stays silent as configured", () => {
    const message = query("one.example");
    assert.equal(resolve(message, { zone: { ...ZONE, mode: "refused" } }).rcode, 5);
    assert.equal(resolve(message, { zone: { ...ZONE, mode: "failing" } }).rcode, 2);
    assert.equal(new Responder().respond(message, { ...ZONE, mode: "silent" }, 512), undefined);
  });

  test("ignores malformed queries", () => {
    const valid = query("one.example");
    const compressed = Buffer.concat([valid.subarray(0, 12), Buffer.from([0xc0, 4, 0, 1, 0, 1])]);
    for (const bytes of [
      Buffer.alloc(0),
      Buffer.alloc(12),
      valid.subarray(0, 20),
      Buffer.alloc(40, 0xff),
      compressed,
    ])
      assert.equal(new Responder().respond(bytes, ZONE, 512), undefined);
  });

  test("answers the first question even if the rest of the message is malformed", () => {
    const message = Buffer.concat([query("one.example"), Buffer.from([0xff])]).fill(0xff, 4, 12);
    assert.deepEqual(resolve(message).addresses, ["198.51.100.1"]);
  });
});
