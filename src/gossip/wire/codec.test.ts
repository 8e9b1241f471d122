import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { encodeFields } from "./fields.ts";
import {
  createStreamReader,
  encodeMessage,
  MAX_PACKET_BYTES,
  MAX_STREAM_BYTES,
  PART_OVERHEAD,
  type PacketMessage,
} from "./index.ts";
import { MAX_MEMBERS } from "./limits.ts";
import { memberFields } from "./members.ts";
import { joinParts } from "./packet.ts";
import {
  ascii,
  compressed,
  hex,
  KEY,
  MEMBER,
  PACKETS,
  PING,
  PING_HEX,
  STREAMS,
  testCodec,
} from "./samples.test-kit.ts";

const plain = testCodec();
const keyed = testCodec({ keyring: () => [KEY] });
const labelled = testCodec({ keyring: () => [KEY], label: "mesh1" });
const OTHER_KEY = new Uint8Array(32).fill(7);
const LABEL = "f4056d65736831";
const CIPHERTEXT = "01000102030405060708090a0bfdbd605371105e978a83547fb1d5df2c";

const toHex = (bytes: Uint8Array) => Buffer.from(bytes).toString("hex");
const struct = (type: number, fields: Record<string, unknown>) =>
  Buffer.concat([Uint8Array.of(type), encodeFields(fields)]);
const alive = (fields: Record<string, unknown>) => struct(4, { ...memberFields(MEMBER, "Node"), ...fields });
const user = (length: number) => encodeMessage({ type: "user", payload: new Uint8Array(length) });

describe("packets", () => {
  it("are read as memberlist writes them, and survive a round trip", () => {
    for (const [bytes, message] of PACKETS) {
      assert.deepEqual(plain.openPacket(hex(bytes)), [message]);
      assert.deepEqual(plain.openPacket(compressed(hex(bytes))), [message]);
    }
    const messages = PACKETS.map(([, message]) => message);
    for (const codec of [plain, keyed, labelled]) {
      const parts = messages.map(encodeMessage);
      const packet = codec.sealPacket(parts);
      assert.deepEqual(codec.openPacket(packet), messages);
      assert.ok(
        packet.length <= parts.reduce((sum, part) => sum + part.length + PART_OVERHEAD, codec.packetOverhead),
      );
    }
  });

  it("are written as memberlist writes them", () => {
    const parts = [encodeMessage(PING)];
    assert.equal(toHex(joinParts([ascii("abc"), ascii("de")])), "0702000300026162636465");
    assert.equal(toHex(plain.sealPacket(parts)), `0c04c039bb${PING_HEX}`);
    assert.equal(toHex(keyed.sealPacket(parts)), `${CIPHERTEXT}22c1111a26b89176890e4dea354e2634`);
    assert.equal(toHex(labelled.sealPacket(parts)), `${LABEL}${CIPHERTEXT}18017d5453644d77bc84b2ceb2b7bcf0`);
  });

  it("carry IPv6 addresses, binary metadata and the TCP-only flag", () => {
    const address = { ip: "2001:db8::1", port: 443, tcpOnly: true } as const;
    const messages: PacketMessage[] = [
      { type: "alive", ...MEMBER, name: "zürich", address, meta: hex("ff00c0") },
      { type: "indirect-ping", seq: 1, name: "b", address, nack: false, source: { name: "a", address } },
    ];
    assert.deepEqual(plain.openPacket(plain.sealPacket(messages.map(encodeMessage))), messages);
  });

  it("may have IPv4-mapped addresses and unknown fields", () => {
    const packet = alive({ Addr: hex("00000000000000000000ffff7f000001"), Later: "field" });
    assert.deepEqual(plain.openPacket(packet), [{ type: "alive", ...MEMBER }]);
  });

  const refusals = {
    malformed: {
      "no bytes": hex(""),
      "an unknown type": hex("6380"),
      "a stream's type": hex("0680"),
      "a wrong checksum": hex(`0c04c039bc${PING_HEX}`),
      "a truncated message": hex(PING_HEX.slice(0, -2)),
      "a truncated compound": joinParts([user(3), user(3)]).subarray(0, -1),
      "a huge array": hex("0081a141ddffffffff"),
      "a nested map": struct(0, { Node: { a: 1 } }),
      "a fraction": struct(2, { SeqNo: 1.5 }),
      "a negative number": struct(2, { SeqNo: -1 }),
      "a number for a name": alive({ Node: 1 }),
      "invalid UTF-8": alive({ Node: hex("ff") }),
      "a port above 65535": alive({ Port: 65_536 }),
      "a short address": alive({ Addr: hex("7f") }),
      "too few versions": alive({ Vsn: hex("010502") }),
      "an unknown compression": struct(9, { Algo: 1 }),
      "deep nesting": Array.from({ length: 6 }).reduce<Uint8Array>(compressed, hex(PING_HEX)),
    },
    oversized: {
      "too many bytes": user(MAX_PACKET_BYTES),
      "a huge string": hex("0081a141dbffffffff"),
      "a long name": alive({ Node: "a".repeat(256) }),
      "long metadata": alive({ Meta: new Uint8Array(513) }),
      "compressed parts that are too large together": joinParts([
        compressed(user(40_000)),
        compressed(user(40_000)),
      ]),
      "too many messages": joinParts(Array(3).fill(joinParts(Array(255).fill(user(0))))),
    },
  };
  for (const [refused, packets] of Object.entries(refusals)) {
    for (const [name, packet] of Object.entries(packets)) {
      it(`are ${refused} with ${name}`, () => assert.deepEqual(plain.openPacket(packet), { refused }));
    }
  }

  it("are not sealed beyond the limits", () => {
    assert.throws(() => keyed.sealPacket([user(MAX_PACKET_BYTES - 1)]), /the limit is 65507/);
    assert.throws(() => keyed.sealPacket(Array(256).fill(user(0))), /at most 255/);
    assert.throws(() => testCodec({ label: "a".repeat(256) }), /longer than 255/);
  });
});

describe("streams", () => {
  it("are read as memberlist writes them, and survive a round trip", () => {
    for (const [bytes, message] of STREAMS) {
      assert.deepEqual(plain.openStream(hex(bytes), "request"), message);
      assert.deepEqual(plain.openStream(compressed(hex(bytes)), "reply"), message);
      for (const codec of [plain, labelled]) {
        assert.deepEqual(codec.openStream(codec.sealStream(message, "request"), "request"), message);
        assert.deepEqual(codec.openStream(codec.sealStream(message, "reply"), "reply"), message);
      }
    }
  });

  it("are written as memberlist writes them, with the label only before a request", () => {
    const reply = `0a0000002d${CIPHERTEXT}a6301137fd74903617a37ce881b86d3a`;
    assert.equal(
      toHex(keyed.sealStream(PING, "request")),
      `0a0000002d${CIPHERTEXT}91bc9f1e2511709e5fb67fa46154c5d2`,
    );
    assert.equal(toHex(labelled.sealStream(PING, "request")), LABEL + reply);
    assert.equal(toHex(labelled.sealStream(PING, "reply")), reply);
  });

  it("end exactly at their last byte when they arrive byte by byte", () => {
    for (const [text, message] of STREAMS) {
      for (const bytes of [
        hex(text),
        hex(LABEL + text),
        compressed(hex(text)),
        labelled.sealStream(message, "request"),
      ]) {
        const measure = createStreamReader();
        for (let size = 0; size < bytes.length; size++)
          assert.equal(measure(bytes.subarray(0, size)), undefined);
        assert.equal(measure(Buffer.concat([bytes, hex("00")])), bytes.length);
      }
    }
  });

  it("are refused as soon as their header announces too much", () => {
    for (const header of [
      hex("0a00400000"),
      hex("0981a3427566db7fffffff"),
      struct(6, { Nodes: MAX_MEMBERS + 1 }),
      struct(6, { UserStateLen: MAX_STREAM_BYTES }),
      struct(8, { UserMsgLen: 2 ** 40 }),
    ]) {
      assert.deepEqual(createStreamReader()(header), { refused: "oversized" });
    }
    assert.deepEqual(createStreamReader()(ascii("G")), { refused: "malformed" });
  });

  it("may not exceed the limit after decompression, or when sealed", () => {
    const payload = new Uint8Array(MAX_STREAM_BYTES);
    const bomb = compressed(Buffer.concat([struct(8, { UserMsgLen: payload.length }), payload]));
    assert.deepEqual(plain.openStream(bomb, "request"), { refused: "oversized" });
    assert.throws(() => plain.sealStream({ type: "user", payload }, "request"), RangeError);
  });
});

describe("a mismatch of keys or labels", () => {
  const cases = [
    ["wrong-key", testCodec({ keyring: () => [OTHER_KEY] }), keyed],
    ["wrong-label", keyed, labelled],
    ["wrong-label", labelled, keyed],
    ["wrong-label", testCodec({ keyring: () => [KEY], label: "mesh2" }), labelled],
    ["unencrypted", plain, keyed],
    ["encrypted", keyed, plain],
  ] as const;

  it("is refused with its reason", () => {
    for (const [refused, sender, receiver] of cases) {
      assert.deepEqual(receiver.openPacket(sender.sealPacket([encodeMessage(PING)])), { refused });
      assert.deepEqual(receiver.openStream(sender.sealStream(PING, "request"), "request"), { refused });
    }
  });

  it("cannot be hidden by replacing the label", () => {
    const packet = Buffer.concat([hex(LABEL), keyed.sealPacket([encodeMessage(PING)])]);
    assert.deepEqual(labelled.openPacket(packet), { refused: "wrong-key" });
  });

  it("ends when the key is added to the keyring, in any position", () => {
    const keys: [Uint8Array, ...Uint8Array[]] = [OTHER_KEY];
    const receiver = testCodec({ keyring: () => keys });
    keys.push(KEY);
    assert.deepEqual(receiver.openPacket(keyed.sealPacket([encodeMessage(PING)])), [PING]);
    assert.deepEqual(keyed.openPacket(receiver.sealPacket([encodeMessage(PING)])), { refused: "wrong-key" });
  });
});
