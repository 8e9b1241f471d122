/** What the kernel says: netlink, WireGuard by generic netlink and by text, nftables' JSON. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import fc from "fast-check";
import { parsePrefix } from "../../../src/ip/index.ts";
import { FirewallError } from "../../../src/linux/firewall/errors.ts";
import { parseListing, readFirewall } from "../../../src/linux/firewall/listing.ts";
import { parseAddressMessage } from "../../../src/linux/links/addresses.ts";
import { parseLink } from "../../../src/linux/links/links.ts";
import { ByteWriter, listAttributes, readAttributes, readText } from "../../../src/linux/netlink/bytes.ts";
import { NetlinkError } from "../../../src/linux/netlink/error.ts";
import { FakePort, kernelMessage, kernelVerdict } from "../../../src/linux/netlink/fake-addon.test-kit.ts";
import {
  type NetlinkMessage,
  readMessages,
  readVerdict,
  writeMessage,
} from "../../../src/linux/netlink/message.ts";
import { openPacketQueue } from "../../../src/linux/netlink/packet-queue.ts";
import { NETLINK_ROUTE, NetlinkSocket } from "../../../src/linux/netlink/socket.ts";
import { parseRoute } from "../../../src/linux/routes/codec.ts";
import { parseRule } from "../../../src/linux/routes/rules.ts";
import { DeviceError } from "../../../src/linux/wireguard/errors.ts";
import { decodeDevice } from "../../../src/linux/wireguard/genetlink.ts";
import { decodeGet, decodeSetReply } from "../../../src/linux/wireguard/uapi.ts";
import { assertGrowsWithInput, onlyThrows } from "./limits.ts";
import { damagedBytes, damagedText, NASTY_JSON } from "./mutations.ts";
import { runs } from "./runs.ts";
import { DEVICE_PAYLOAD, LISTING, NETLINK_DATAGRAMS, UAPI_REPLY } from "./samples-kernel.ts";

describe("netlink messages", () => {
  it("that are damaged anywhere are read as far as they make sense, without a word", () => {
    let routes = 0;
    fc.assert(
      fc.property(damagedBytes(NETLINK_DATAGRAMS), (datagram) => {
        const before = Uint8Array.from(datagram);
        let read = 0;
        for (const message of readMessages(datagram)) {
          read += message.payload.length;
          readVerdict(message);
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
    assert.ok(routes > 0, "no damaged message could be read: the property looks at nothing");
  });

  it("by the ten thousand take time by their number", () => {
    const datagramOf = (size: number): Uint8Array => {
      const writer = new ByteWriter();
      const payload = new ByteWriter().attributeU32(1, 1).finish();
      for (let i = 0; i < size; i++) writeMessage(writer, { type: 24, flags: 0, sequence: i }, payload);
      return Uint8Array.from(writer.finish());
    };
    assertGrowsWithInput(datagramOf, (datagram) => readMessages(datagram).map(readVerdict), 2_000);
    const attributesOf = (size: number): Uint8Array => {
      const writer = new ByteWriter();
      for (let i = 0; i < size; i++) writer.attributeU32(i & 0x3fff, i);
      return Uint8Array.from(writer.finish());
    };
    assertGrowsWithInput(attributesOf, readAttributes, 5_000);
  });
});

describe("sockets of netlink", () => {
  it("whose kernel answers anything end a request with a result or a NetlinkError, and read no datagram for ever", () => {
    const answers = fc.array(fc.oneof(damagedBytes(NETLINK_DATAGRAMS), fc.constantFrom(-11, -105, -90)), {
      maxLength: 6,
    });
    fc.assert(
      fc.property(answers, (datagrams) => {
        // Half of the answers carry the number of the request, or none of them would be looked at.
        const port = new FakePort(([asked]) =>
          datagrams.map((answer, i) => (i % 2 === 0 ? numbered(answer, asked?.sequence ?? 0) : answer)),
        );
        const socket = new NetlinkSocket({ protocol: NETLINK_ROUTE, port });
        const request = { type: 26, payload: new Uint8Array(), what: "list" };
        onlyThrows(() => socket.dump(request), NetlinkError);
        onlyThrows(() => socket.request({ ...request, readOnly: true }), NetlinkError);
        onlyThrows(() => socket.batch([request, request]), NetlinkError);
        socket.close();
      }),
      runs(100),
    );
  });

  it("for packets take numbers of packets out of anything", () => {
    const notice = new ByteWriter()
      .u8(2)
      .u8(0)
      .u16be(7)
      .attribute(1, new Uint8Array([0, 0, 0, 9, 8, 0, 2]))
      .finish();
    const datagram = kernelMessage({ type: 0x300, payload: notice });
    fc.assert(
      fc.property(damagedBytes([Uint8Array.from(datagram)]), (damaged) => {
        const port = new FakePort((messages) => messages.map((message) => kernelVerdict(message)));
        const queue = openPacketQueue({
          queue: 7,
          onPacket: (id) => assert.ok(id >= 0 && id <= 0xffffffff),
          port,
        });
        port.emit(damaged);
        queue.close();
      }),
      runs(60),
    );
  });
});

describe("a WireGuard device", () => {
  it("as the kernel tells it is read, or refused with a DeviceError", () => {
    fc.assert(
      fc.property(fc.array(damagedBytes([DEVICE_PAYLOAD]), { minLength: 1, maxLength: 3 }), (parts) => {
        const device = onlyThrows(() => decodeDevice(parts), DeviceError);
        for (const { allowedIPs } of device?.peers ?? []) {
          for (const { text } of allowedIPs) assert.equal(parsePrefix(text)?.text, text);
        }
      }),
      runs(200),
    );
  });

  it("as a userspace device tells it is read, or refused with a DeviceError that holds no key", () => {
    let readable = 0;
    fc.assert(
      fc.property(damagedText([UAPI_REPLY, "errno=0\n\n", "errno=-98\n\n"]), (reply) => {
        onlyThrows(() => decodeSetReply(reply), DeviceError);
        if (onlyThrows(() => decodeGet(reply), DeviceError) !== undefined) readable += 1;
        try {
          decodeGet(reply);
        } catch (error) {
          assert.doesNotMatch(String(error), /[0-9a-f]{32}/);
        }
      }),
      runs(200, [[UAPI_REPLY]]),
    );
    assert.ok(readable > 0);
  });

  it("of many peers with many allowed IPs takes time by their number", () => {
    const replyOf = (size: number): string => {
      const peers = Array.from({ length: size }, (_, i) => {
        const key = i.toString(16).padStart(64, "a");
        return `public_key=${key}\nallowed_ip=10.${i >> 8}.${i & 255}.0/24\nallowed_ip=10.0.0.0/8`;
      });
      return `${peers.join("\n")}\nerrno=0\n\n`;
    };
    assertGrowsWithInput(replyOf, decodeGet, 500);
    const allowedOf = (size: number): string => {
      const lines = Array.from({ length: size }, (_, i) => `allowed_ip=10.${(i >> 8) & 255}.${i & 255}.0/24`);
      return `public_key=${"a".repeat(64)}\n${lines.join("\n")}\nerrno=0\n\n`;
    };
    assertGrowsWithInput(allowedOf, decodeGet, 1_000);
  });
});

describe("nft's listing", () => {
  const nameOf = (role: string): string => role;

  it("that is damaged is no firewall of ours, or refused with a FirewallError", () => {
    let readable = 0;
    fc.assert(
      fc.property(damagedText([LISTING]), (json) => {
        const entries = onlyThrows(() => parseListing(json), FirewallError);
        if (entries !== undefined && readFirewall(entries, nameOf) !== undefined) readable += 1;
      }),
      runs(150, [[LISTING]]),
    );
    assert.ok(readable > 0, "no listing could be read: the property looks at nothing");
    for (const json of NASTY_JSON) onlyThrows(() => readFirewall(parseListing(json), nameOf), FirewallError);
  });

  it("with elements of any shape and depth, ranges over all addresses among them, is read or refused", () => {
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
        readFirewall(entries, nameOf);
      }),
      runs(50),
    );
  });

  it("of a table that somebody filled with chains and rules takes time by their number", () => {
    const [first] = parseListing(LISTING);
    assert.ok(first);
    const listingOf = (size: number) => {
      const chains = Array.from({ length: size }, (_, i) => ({ chain: { name: `c${i}` } }));
      const rules = Array.from({ length: size }, (_, i) => ({ rule: { chain: `c${i}`, comment: `${i}` } }));
      return [...parseListing(LISTING), ...chains, ...rules];
    };
    assertGrowsWithInput(listingOf, (entries) => readFirewall(entries, nameOf), 400);
  });
});

function numbered(answer: Uint8Array | number, sequence: number): Uint8Array | number {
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
