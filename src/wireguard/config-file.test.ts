import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { type ConfigFile, configLines, type RenderOptions } from "./config-file.ts";
import { parseEndpoint } from "./endpoint.ts";
import { config, endpoint, key, peer, secret } from "./fixtures.test-kit.ts";

function render(file: ConfigFile, options?: RenderOptions): string {
  return configLines(file, options)
    .map((line) => `${line}\n`)
    .join("");
}

describe("configLines", () => {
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
      render({ peers: shown.peers }),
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
      render({ interface: { listenPort: 51820 }, peers: [peer(1, [])] }),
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
      interface: { privateKey: secret(9), listenPort: 51821 },
      peers: [
        peer(1, ["10.0.0.0/8", "fd00::/64"], {
          presharedKey: secret(3),
          endpoint: endpoint("[fd00::1]:51820"),
          persistentKeepalive: 25,
        }),
      ],
    };
    assert.equal(
      render(full, { revealPresharedKeys: true }),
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
    assert.equal(render({ peers: [] }), "");
    assert.equal(
      render({ interface: { listenPort: 51820 }, peers: [] }),
      "[Interface]\nListenPort = 51820\n",
    );
  });

  it("writes a DNS name unresolved", () => {
    const named = { ...peer(1, []), endpoint: parseEndpoint("home.example:51820") };
    assert.match(render({ peers: [named] }), /^Endpoint = home\.example:51820$/m);
  });
});

it("the keepalive interval is written in seconds", () => {
  const shown = render({ peers: [peer(1, [], { persistentKeepalive: 10 })] });
  assert.match(shown, /^PersistentKeepalive = 10$/m);
});

it("a preshared key is hidden unless it is requested", () => {
  const hidden = render({ peers: [peer(1, [], { presharedKey: secret(3) })] });
  assert.ok(!hidden.includes(secret(3).revealText()));
  assert.match(hidden, /^# PresharedKey = \(hidden\)$/m);
});

it("all-zero keys are omitted", () => {
  const zeros: ConfigFile = {
    interface: { privateKey: secret(0) },
    peers: [peer(1, [], { presharedKey: secret(0) })],
  };
  const text = render(zeros, { revealPresharedKeys: true });
  assert.doesNotMatch(text, /PrivateKey|PresharedKey/);
});

it("wg-quick settings go in the interface section", () => {
  const settings = {
    addresses: ["10.5.0.1/32", "fd00::1/128"],
    dns: ["10.96.0.10", "cluster.local"],
    mtu: 1420,
  };
  assert.equal(
    render({ interface: settings, peers: [] }),
    "[Interface]\nAddress = 10.5.0.1/32, fd00::1/128\nDNS = 10.96.0.10, cluster.local\nMTU = 1420\n",
  );
  assert.equal(render({ interface: { addresses: [], dns: [] }, peers: [] }), "[Interface]\n");
});

it("no value or comment can add a line", () => {
  const linesWith = (text: string) =>
    render({
      interface: { privateKey: { placeholder: text }, addresses: [text], comment: text, dns: [text] },
      peers: [{ ...peer(1, []), comment: text, endpoint: { kind: "name", name: text, port: 1 } }],
    }).split(/[\n\r\v\f\u0085\u2028\u2029]/);
  for (const separator of "\n\r\v\f\u0085\u2028\u2029")
    assert.equal(linesWith(`a${separator}[Interface]${separator}PreUp = id`).length, linesWith("a").length);
});
