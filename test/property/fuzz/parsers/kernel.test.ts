/** Fuzzes netlink messages, WireGuard's generic netlink and UAPI replies, and nft's JSON listing. */

import assert from "node:assert/strict";
import { describe, it } from "node:test";
import fc from "fast-check";
import { parsePrefix } from "../../../../src/ip/index.ts";
import { FirewallError } from "../../../../src/linux/firewall/errors.ts";
import { parseListing, readFirewall } from "../../../../src/linux/firewall/listing.ts";
import { parseAddressMessage } from "../../../../src/linux/links/addresses.ts";
import { parseLink } from "../../../../src/linux/links/links.ts";
import { ByteWriter, listAttributes, readAttributes, readText } from "../../../../src/linux/netlink/bytes.ts";
import { NetlinkError } from "../../../../src/linux/netlink/error.ts";
import { FakeAddon, kernelAck, kernelMessage } from "../../../../src/linux/netlink/fake-addon.test-kit.ts";
import {
  type NetlinkMessage,
  readAck,
  readMessages,
  writeMessage,
} from "../../../../src/linux/netlink/message.ts";
import { openPacketQueue } from "../../../../src/linux/netlink/packet-queue.ts";
import { NETLINK_ROUTE, NetlinkSocket } from "../../../../src/linux/netlink/socket.ts";
import { parseRoute } from "../../../../src/linux/routes/codec.ts";
import { parseRule } from "../../../../src/linux/routes/rules.ts";
import { DeviceError } from "../../../../src/linux/wireguard/errors.ts";
import { decodeDevice } from "../../../../src/linux/wireguard/genetlink.ts";
import { decodeGet, decodeSetReply } from "../../../../src/linux/wireguard/uapi.ts";
import { finish } from "../../../../src/mesh/index.ts";
import { DEVICE_PAYLOAD, LISTING, NETLINK_DATAGRAMS, UAPI_REPLY } from "../generators/kernel-samples.ts";
import { mutatedBytes, mutatedText, NASTY_JSON } from "../generators/mutations.ts";
import { runs } from "../runs.ts";
import { assertLinearTime, onlyThrows } from "./assertions.ts";

describe("netlink messages", () => {
  it("are parsed as far as possible without throwing, however corrupted", () => {
    let routes = 0;
    fc.assert(
      fc.property(mutatedBytes(NETLINK_DATAGRAMS), (datagram) => {
        const before = Uint8Array.from(datagram);
        let read = 0;
        for (const message of readMessages(datagram)) {
          read += message.payload.length;
          readAck(message);
          if (readObjects(message) !== undefined) routes += 1;
          for (const { data } of listAttributes(message.payload)) {
            assert.ok(data.length <= message.payload.length);
            readText(data);
          }
        }
        assert.ok(read <= datagram.length, "nothing outside the datagram is read");
        assert.deepEqual(datagram, before);
      }),
      runs(
        300,
        NETLINK_DATAGRAMS.map((sample) => [sample]),
      ),
    );
    assert.ok(routes > 0, "no damaged message could be read, so the property is vacuous");
  });

  it("are parsed in linear time", () => {
    const datagramOf = (size: number): Uint8Array => {
      const writer = new ByteWriter();
      const payload = new ByteWriter().attributeU32(1, 1).finish();
      for (let i = 0; i < size; i++) writeMessage(writer, { type: 24, flags: 0, sequence: i }, payload);
      return Uint8Array.from(writer.finish());
    };
    assertLinearTime(datagramOf, (datagram) => readMessages(datagram).map(readAck), 2_000);
    const attributesOf = (size: number): Uint8Array => {
      const writer = new ByteWriter();
      for (let i = 0; i < size; i++) writer.attributeU32(i & 0x3fff, i);
      return Uint8Array.from(writer.finish());
    };
    assertLinearTime(attributesOf, readAttributes, 5_000);
  });
});

describe("netlink sockets", () => {
  it("finish every request with a result or a NetlinkError, whatever the kernel replies", () => {
    const answers = fc.array(fc.oneof(mutatedBytes(NETLINK_DATAGRAMS), fc.constantFrom(-11, -105, -90)), {
      maxLength: 6,
    });
    fc.assert(
      fc.property(answers, (datagrams) => {
        // The socket ignores replies with another sequence number, so give half of them the right one.
        const addon = new FakeAddon(([sent]) =>
          datagrams.map((answer, i) => (i % 2 === 0 ? withSequence(answer, sent?.sequence ?? 0) : answer)),
        );
        const socket = new NetlinkSocket({ protocol: NETLINK_ROUTE, addon });
        const request = { type: 26, payload: new Uint8Array(), what: "list" };
        onlyThrows(() => socket.dump(request), NetlinkError);
        onlyThrows(() => socket.request({ ...request, readOnly: true }), NetlinkError);
        onlyThrows(() => socket.batch([request, request]), NetlinkError);
        socket.close();
      }),
      runs(100),
    );
  });

  it("of a packet queue report only valid packet IDs", () => {
    const notice = new ByteWriter()
      .u8(2)
      .u8(0)
      .u16be(7)
      .attribute(1, new Uint8Array([0, 0, 0, 9, 8, 0, 2]))
      .finish();
    const datagram = kernelMessage({ type: 0x300, payload: notice });
    fc.assert(
      fc.property(mutatedBytes([Uint8Array.from(datagram)]), (mutated) => {
        const addon = new FakeAddon((messages) => messages.map((message) => kernelAck(message)));
        const queue = openPacketQueue({
          queue: 7,
          onPacket: (id) => assert.ok(id >= 0 && id <= 0xffffffff),
          addon,
        });
        addon.emit(mutated);
        queue.close();
      }),
      runs(60),
    );
  });
});

describe("a WireGuard device", () => {
  it("is decoded from generic netlink, or rejected with a DeviceError", () => {
    fc.assert(
      fc.property(fc.array(mutatedBytes([DEVICE_PAYLOAD]), { minLength: 1, maxLength: 3 }), (parts) => {
        const device = onlyThrows(() => finish(decodeDevice(parts)), DeviceError);
        for (const { allowedIPs } of device?.peers ?? []) {
          for (const { text } of allowedIPs) assert.equal(parsePrefix(text)?.text, text);
        }
      }),
      runs(200),
    );
  });

  it("is decoded from a UAPI reply, or rejected with a DeviceError that contains no key", () => {
    let readable = 0;
    fc.assert(
      fc.property(mutatedText([UAPI_REPLY, "errno=0\n\n", "errno=-98\n\n"]), (reply) => {
        onlyThrows(() => decodeSetReply(reply), DeviceError);
        if (onlyThrows(() => finish(decodeGet(reply)), DeviceError) !== undefined) readable += 1;
        try {
          finish(decodeGet(reply));
        } catch (error) {
          assert.doesNotMatch(String(error), /[0-9a-f]{32}/);
        }
      }),
      runs(200, [[UAPI_REPLY]]),
    );
    assert.ok(readable > 0);
  });

  it("is decoded in time linear in its peers and allowed IPs", () => {
    const replyOf = (size: number): string => {
      const peers = Array.from({ length: size }, (_, i) => {
        const key = i.toString(16).padStart(64, "a");
        return `public_key=${key}\nallowed_ip=10.${i >> 8}.${i & 255}.0/24\nallowed_ip=10.0.0.0/8`;
      });
      return `${peers.join("\n")}\nerrno=0\n\n`;
    };
    // The peers of the previous reply are cached, so an empty one comes in between.
    const decode = (reply: string) => [finish(decodeGet("errno=0\n\n")), finish(decodeGet(reply))];
    assertLinearTime(replyOf, decode, 500);
    const allowedOf = (size: number): string => {
      const lines = Array.from({ length: size }, (_, i) => `allowed_ip=10.${(i >> 8) & 255}.${i & 255}.0/24`);
      return `public_key=${"a".repeat(64)}\n${lines.join("\n")}\nerrno=0\n\n`;
    };
    // With more lines, the larger reply can spend longer in the garbage collector than in the decoder.
    assertLinearTime(allowedOf, decode, 500);
  });
});

describe("nft's listing", () => {
  it("is parsed, treated as foreign, or rejected with a FirewallError", () => {
    let readable = 0;
    fc.assert(
      fc.property(mutatedText([LISTING]), (json) => {
        const entries = onlyThrows(() => parseListing(json), FirewallError);
        if (entries !== undefined && readFirewall(entries) !== undefined) readable += 1;
      }),
      runs(150, [[LISTING]]),
    );
    assert.ok(readable > 0, "no listing could be read, so the property is vacuous");
    for (const json of NASTY_JSON) onlyThrows(() => readFirewall(parseListing(json)), FirewallError);
  });

  it("may have set elements of any shape, depth or range", () => {
    const deep = (depth: number): unknown => {
      let value: unknown = "10.0.0.1";
      for (let i = 0; i < depth; i++) value = { elem: { val: value } };
      return value;
    };
    const element = fc.oneof(
      fc.jsonValue(),
      fc.constant(deep(20_000)),
      fc.constant({ range: ["::1", "ffff:ffff:ffff:ffff:ffff:ffff:ffff:fffe"] }),
      fc.constant({ range: ["10.0.0.9", "10.0.0.1"] }),
      fc.record({ prefix: fc.record({ addr: fc.ipV6(), len: fc.integer({ min: -1, max: 200 }) }) }),
      fc.ipV4(),
    );
    fc.assert(
      fc.property(fc.array(element, { maxLength: 4 }), (elements) => {
        const entries = parseListing(LISTING).map((entry) => {
          const set = entry.set as Record<string, unknown> | undefined;
          return set === undefined ? entry : { set: { ...set, elem: elements } };
        });
        readFirewall(entries);
      }),
      runs(50),
    );
  });

  it("is parsed in time linear in its chains and rules", () => {
    const [first] = parseListing(LISTING);
    assert.ok(first);
    const listingOf = (size: number) => {
      const chains = Array.from({ length: size }, (_, i) => ({ chain: { name: `c${i}` } }));
      const rules = Array.from({ length: size }, (_, i) => ({ rule: { chain: `c${i}`, comment: `${i}` } }));
      return [...parseListing(LISTING), ...chains, ...rules];
    };
    assertLinearTime(listingOf, (entries) => readFirewall(entries), 400);
  });
});

function withSequence(answer: Uint8Array | number, sequence: number): Uint8Array | number {
  if (typeof answer === "number" || answer.length < 16) return answer;
  const copy = Uint8Array.from(answer);
  new DataView(copy.buffer).setUint32(8, sequence, true);
  return copy;
}

function readObjects(message: NetlinkMessage): unknown {
  const link = parseLink(message);
  const address = parseAddressMessage(message);
  const rule = parseRule(message);
  return parseRoute(message) ?? rule ?? address ?? link;
}
