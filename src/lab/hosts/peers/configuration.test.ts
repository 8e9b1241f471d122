import assert from "node:assert/strict";
import { describe, test } from "node:test";
import { SecretKey } from "../../../wireguard/index.ts";
import { peerChanges, readPeerConfiguration } from "./configuration.ts";

const KEY = "AQEBAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQE=";

describe("an external peer's configuration", () => {
  const text = `[Interface]
# PrivateKey = (only laptop has it)
Address = 10.5.0.1/32
MTU = 1420

# Node north-1, leader of location:north
[Peer]
AllowedIPs = 10.244.1.0/24, 10.4.0.1/32
Endpoint = 203.0.113.11:51820
PersistentKeepalive = 10
PublicKey = AAAA=
`;

  test("is split into the settings for wg and for ip", () => {
    assert.deepEqual(readPeerConfiguration(text, SecretKey.parse(KEY)), {
      device: [
        "[Interface]",
        `PrivateKey = ${KEY}`,
        "[Peer]",
        "AllowedIPs = 10.244.1.0/24, 10.4.0.1/32",
        "Endpoint = 203.0.113.11:51820",
        "PersistentKeepalive = 10",
        "PublicKey = AAAA=",
        "",
      ].join("\n"),
      addresses: ["10.5.0.1/32"],
      mtu: 1420,
      allowedIPs: ["10.244.1.0/24", "10.4.0.1/32"],
    });
  });

  test("gains a missing Interface section, and loses comments and key placeholders", () => {
    const read = readPeerConfiguration(
      "# for a laptop\n[Peer]\nPublicKey = AAAA= # hub\n",
      SecretKey.parse(KEY),
    );
    assert.equal(read.device, `[Interface]\nPrivateKey = ${KEY}\n[Peer]\nPublicKey = AAAA=\n`);
    const replaced = readPeerConfiguration(
      "[Interface]\nPrivateKey = (yours)\nMTU = 1380\n",
      SecretKey.parse(KEY),
    );
    assert.equal(replaced.device, `[Interface]\nPrivateKey = ${KEY}\n`);
    assert.equal(replaced.mtu, 1380);
  });

  test("is updated by changing only the peers that differ", () => {
    const peer = (key: string, allowed: string): string =>
      `[Peer]\nPublicKey = ${key}\nEndpoint = 203.0.113.11:51820\nAllowedIPs = ${allowed}\nPersistentKeepalive = 10\n`;
    const from = `[Interface]\nPrivateKey = KEY=\n${peer("A=", "10.1.0.0/24")}${peer("B=", "10.2.0.0/24")}${peer("C=", "10.3.0.0/24")}`;
    const to = `[Interface]\nPrivateKey = KEY=\n${peer("A=", "10.1.0.0/24")}${peer("B=", "10.2.0.0/24, 10.4.0.0/24")}[Peer]\nPublicKey = D=\n`;
    assert.deepEqual(peerChanges(from, from), []);
    assert.equal(
      peerChanges(from, to).join(" "),
      "peer C= remove" +
        " peer B= endpoint 203.0.113.11:51820 persistent-keepalive 10 allowed-ips 10.2.0.0/24,10.4.0.0/24" +
        " peer D= persistent-keepalive off allowed-ips ",
    );
  });
});
