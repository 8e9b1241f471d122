import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { parseInterfaceAddress } from "../ip/index.ts";
import { type ConfigFile, renderConfig } from "./config-file.ts";
import { parseEndpoint } from "./endpoint.ts";
import { config, endpoint, key, peer, secret } from "./fixtures.test-kit.ts";

describe("renderConfig", () => {
  it("writes only peer sections for `showconf peer`, in Kilo's format", () => {
    const shown = config(
      peer(1, ["10.2.1.0/24", "192.168.0.1/32", "10.4.0.1/32"], { endpoint: endpoint("10.1.0.1:51820") }),
      peer(
        2,
        ["10.2.2.0/24", "192.168.0.1/32", "10.2.3.0/24", "192.168.0.2/32", "10.4.0.2/32", "192.168.178.3/32"],
        { endpoint: endpoint("10.1.0.2:51820") },
      ),
      peer(4, ["10.2.4.0/24", "10.4.0.3/32"], { endpoint: endpoint("10.1.0.4:51820") }),
      // Kilo keeps host bits here (10.5.0.1/24), but our prefixes are canonical.
      peer(5, ["10.5.0.1/24"]),
    );
    assert.equal(
      renderConfig(shown, { interface: false }),
      `[Peer]
AllowedIPs = 10.2.1.0/24, 192.168.0.1/32, 10.4.0.1/32
Endpoint = 10.1.0.1:51820
PersistentKeepalive = 0
PublicKey = ${key(1)}

[Peer]
AllowedIPs = 10.2.2.0/24, 192.168.0.1/32, 10.2.3.0/24, 192.168.0.2/32, 10.4.0.2/32, 192.168.178.3/32
Endpoint = 10.1.0.2:51820
PersistentKeepalive = 0
PublicKey = ${key(2)}

[Peer]
AllowedIPs = 10.2.4.0/24, 10.4.0.3/32
Endpoint = 10.1.0.4:51820
PersistentKeepalive = 0
PublicKey = ${key(4)}

[Peer]
AllowedIPs = 10.5.0.0/24
PersistentKeepalive = 0
PublicKey = ${key(5)}
`,
    );
  });

  it("writes the port but not the private key for `showconf node`", () => {
    assert.equal(
      renderConfig({ ...config(peer(1, [])), privateKey: secret(9) }),
      `[Interface]
ListenPort = 51820

[Peer]
PersistentKeepalive = 0
PublicKey = ${key(1)}
`,
    );
  });

  it("writes every field for `wg setconf`", () => {
    const full: ConfigFile = {
      privateKey: secret(9),
      listenPort: 51821,
      peers: [
        peer(1, ["10.0.0.0/8", "fd00::/64"], {
          presharedKey: secret(3),
          endpoint: endpoint("[fd00::1]:51820"),
          persistentKeepalive: 25,
        }),
      ],
    };
    assert.equal(
      renderConfig(full, { revealPrivateKey: true, revealPresharedKeys: true }),
      `[Interface]
PrivateKey = ${secret(9).revealText()}
ListenPort = 51821

[Peer]
AllowedIPs = 10.0.0.0/8, fd00::/64
Endpoint = [fd00::1]:51820
PersistentKeepalive = 25
PresharedKey = ${secret(3).revealText()}
PublicKey = ${key(1)}
`,
    );
  });

  it("handles a configuration without peers", () => {
    assert.equal(renderConfig(config(), { interface: false }), "");
    assert.equal(renderConfig(config()), "[Interface]\nListenPort = 51820\n");
  });

  it("writes a DNS name unresolved", () => {
    const named = { ...peer(1, []), endpoint: parseEndpoint("home.example:51820") };
    assert.match(renderConfig({ listenPort: 1, peers: [named] }), /^Endpoint = home\.example:51820$/m);
  });
});

it("the keepalive interval is written in seconds", () => {
  const shown = renderConfig(config(peer(1, [], { persistentKeepalive: 10 })), { interface: false });
  assert.match(shown, /^PersistentKeepalive = 10$/m);
});

it("each kind of secret is hidden unless it is requested", () => {
  const secrets: ConfigFile = {
    privateKey: secret(9),
    listenPort: 1,
    peers: [peer(1, [], { presharedKey: secret(3) })],
  };
  const hidden = renderConfig(secrets);
  assert.ok(!hidden.includes(secret(9).revealText()) && !hidden.includes(secret(3).revealText()));
  assert.match(hidden, /^# PresharedKey = \(hidden\)$/m);
  const half = renderConfig(secrets, { revealPrivateKey: true });
  assert.ok(half.includes(secret(9).revealText()) && !half.includes(secret(3).revealText()));
});

it("all-zero keys are omitted", () => {
  const zeros: ConfigFile = {
    privateKey: secret(0),
    listenPort: 1,
    peers: [peer(1, [], { presharedKey: secret(0) })],
  };
  const text = renderConfig(zeros, { revealPrivateKey: true, revealPresharedKeys: true });
  assert.doesNotMatch(text, /PrivateKey|PresharedKey/);
});

it("wg-quick settings go in the interface section", () => {
  const addresses = ["10.5.0.1/32", "fd00::1/128"].flatMap((text) => parseInterfaceAddress(text) ?? []);
  assert.equal(
    renderConfig(config(), { quick: { addresses, mtu: 1420 } }),
    "[Interface]\nListenPort = 51820\nAddress = 10.5.0.1/32, fd00::1/128\nMTU = 1420\n",
  );
  assert.equal(renderConfig(config(), { quick: { addresses: [] } }), "[Interface]\nListenPort = 51820\n");
});
