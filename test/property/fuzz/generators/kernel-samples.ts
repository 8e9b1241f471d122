/** Valid replies from the kernel, wireguard-go and nft, for the fuzzer to mutate. */

import { kernelSetName, TABLE_FAMILY } from "../../../../src/linux/firewall/chain.ts";
import { fixedChains } from "../../../../src/linux/firewall/rules.ts";
import { addAddressRequest } from "../../../../src/linux/links/addresses.ts";
import { ByteWriter } from "../../../../src/linux/netlink/bytes.ts";
import { writeMessage } from "../../../../src/linux/netlink/message.ts";
import { addRouteRequest } from "../../../../src/linux/routes/codec.ts";
import { firewallWith } from "../../../../src/linux/testing/firewall-compliance.test-kit.ts";
import {
  endpoint,
  prefixes,
  publicKey,
  secretKey,
} from "../../../../src/linux/wireguard/fixtures.test-kit.ts";
import { encodeSet } from "../../../../src/linux/wireguard/genetlink.ts";
import { address, prefix } from "../../../../src/mesh/fixtures.test-kit.ts";
import { NFT_TABLE, SET_NAMES } from "../../../../src/mesh/index.ts";

const ROUTE = { table: 254, protocol: 171, metric: 0, source: undefined, link: 3 } as const;

/** Routes of both families and the end of a dump, an address, a link, a rule, and an error with a message. */
export const NETLINK_DATAGRAMS: readonly Uint8Array[] = [
  datagram(
    [
      24,
      addRouteRequest(
        { ...ROUTE, kind: "unicast", destination: prefix("10.244.1.0/24"), gateway: address("10.4.0.2") },
        0,
        "",
      ).payload,
    ],
    [
      24,
      addRouteRequest(
        { ...ROUTE, kind: "unreachable", destination: prefix("fd00::/8"), gateway: undefined },
        0,
        "",
      ).payload,
    ],
    [3, new Uint8Array(4)],
  ),
  datagram([
    20,
    addAddressRequest(
      { index: 2, name: "eth0" },
      { address: address("10.0.0.1"), length: 24, text: "10.0.0.1/24" },
    ).payload,
  ]),
  datagram([
    16,
    new ByteWriter()
      .u8(0)
      .u8(0)
      .u16(0)
      .u32(7)
      .u32(0x49)
      .u32(0)
      .attributeText(3, "kilo0")
      .attributeU32(4, 1420)
      .nested(18, (info) => info.attributeText(1, "wireguard"))
      .finish(),
  ]),
  datagram([
    32,
    new ByteWriter()
      .u8(2)
      .u8(32)
      .u8(24)
      .u8(0)
      .u32(0)
      .u32(0)
      .attribute(1, new Uint8Array([10, 0, 1, 1]))
      .attribute(2, new Uint8Array([10, 244, 0, 0]))
      .attributeText(3, "kilo0")
      .attributeU32(15, 1107)
      .finish(),
  ]),
  datagram([
    2,
    new ByteWriter()
      .u32(0xffffffea)
      .u32(20)
      .u16(24)
      .u16(0x300)
      .u32(1)
      .u32(0)
      .u32(0)
      .attributeText(1, "no such thing")
      .finish(),
  ]),
];

/** A device with peers of both families, in generic netlink format. */
export const DEVICE_PAYLOAD: Uint8Array = firstOf(
  encodeSet("kilo0", {
    privateKey: secretKey(1),
    listenPort: 51820,
    peers: [
      {
        kind: "add",
        publicKey: publicKey(2),
        presharedKey: secretKey(9),
        endpoint: endpoint("192.0.2.7:51820"),
        persistentKeepalive: 10,
        allowedIPs: prefixes("10.4.0.1/32", "fd00::/8", "0.0.0.0/0"),
      },
      { kind: "update", publicKey: publicKey(3), endpoint: endpoint("[2001:db8::1]:443") },
    ],
  }),
);

export const UAPI_REPLY = [
  `private_key=${"01".repeat(32)}`,
  "listen_port=51820",
  "fwmark=7",
  `public_key=${"ab".repeat(32)}`,
  `preshared_key=${"00".repeat(32)}`,
  "protocol_version=1",
  "endpoint=192.0.2.7:51820",
  "last_handshake_time_sec=1700000000",
  "last_handshake_time_nsec=5",
  "tx_bytes=18446744073709551615",
  "rx_bytes=7",
  "persistent_keepalive_interval=25",
  "allowed_ip=10.4.0.1/32",
  "allowed_ip=fd00::/8",
  `public_key=${"cd".repeat(32)}`,
  "endpoint=[fe80::1%eth0]:51820",
  "errno=0",
  "",
  "",
].join("\n");

/** As `nft -j list table inet kilomesh` prints it. */
export const LISTING: string = JSON.stringify({
  nftables: [{ metainfo: { version: "1.0.6" } }, ...listed()],
});

function listed(): object[] {
  const inTable = { family: TABLE_FAMILY, table: NFT_TABLE };
  const sets = SET_NAMES.flatMap((name) => {
    return ([4, 6] as const).map((family) => ({
      set: {
        ...inTable,
        name: kernelSetName(name, family),
        type: `ipv${family}_addr`,
        flags: ["interval"],
        ...elements(name, family),
      },
    }));
  });
  const chains = fixedChains(firewallWith({}), { mesh: "kilo0" });
  const heads = chains.map(({ name, hook }) => {
    const attributes =
      hook === undefined ? {} : { type: hook.type, hook: hook.name, prio: hook.priority, policy: "accept" };
    return { chain: { ...inTable, name, ...attributes } };
  });
  const rules = chains.flatMap(({ name, rules: own }) =>
    own.map(({ comment }) => ({ rule: { ...inTable, chain: name, comment } })),
  );
  return [{ table: { family: TABLE_FAMILY, name: NFT_TABLE } }, ...sets, ...heads, ...rules];
}

function elements(name: string, family: number): object {
  if (name !== "keep_source" || family !== 4) return {};
  const range = { range: ["192.168.0.0", "192.168.2.255"] };
  return {
    elem: [
      "1.2.3.4",
      { prefix: { addr: "10.0.0.0", len: 8 } },
      range,
      { elem: { val: "5.6.7.8", comment: "x" } },
    ],
  };
}

function datagram(...messages: readonly (readonly [type: number, payload: Uint8Array])[]): Uint8Array {
  const writer = new ByteWriter();
  for (const [type, payload] of messages) {
    const isError = type === 2;
    writeMessage(writer, { type, flags: isError ? 0x200 : 2, sequence: 1 }, payload);
  }
  return Uint8Array.from(writer.finish());
}

function firstOf(payloads: readonly Uint8Array[]): Uint8Array {
  const [payload] = payloads;
  if (payload === undefined) throw new RangeError("cannot make a sample: nothing was encoded");
  return payload;
}
