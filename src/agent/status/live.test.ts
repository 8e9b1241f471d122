import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { address, key, meshOptions, node, planInput, prefix } from "../../mesh/fixtures.test-kit.ts";
import { planHost } from "../../mesh/index.ts";
import { createFakeClock } from "../../runtime/fake-clock.test-kit.ts";
import type { DeviceStatus, PeerStatus, PublicKey, SecretKey } from "../../wireguard/index.ts";
import type { AgentOptions } from "../options.ts";
import { NO_TARGETS } from "../probe/targets.ts";
import { endpointAt, monitorOf } from "../wireguard/peers.test-kit.ts";
import { LiveReader } from "./live.ts";
import { createAgentMetrics } from "./metrics.ts";

const COUNTERS = { latestHandshake: 5, receivedBytes: 10, sentBytes: 20, persistentKeepalive: 0 };

const POD = address("10.244.1.5");

const { topology } = planHost(
  planInput("a1", {
    nodes: [
      node({ name: "a1", key: key(3), endpoint: "203.0.113.1:51820", podCIDR: "198.51.100.0/24" }),
      node({ name: "a2", key: key(4), endpoint: "203.0.113.2:51820", podCIDR: "10.244.1.0/24" }),
    ],
  }),
);

function peer(publicKey: PublicKey): PeerStatus {
  const presharedKey = "secret" as unknown as SecretKey;
  return { publicKey, presharedKey, allowedIPs: [prefix("10.5.0.1/32")], ...COUNTERS };
}

function setUp(nodes = new Map([[key(1), "b1"]]), peers = new Map([[key(2), "laptop"]])) {
  const clock = createFakeClock();
  const device = {
    reads: 0,
    read: async (): Promise<DeviceStatus> => ({
      listenPort: 1,
      peers: [...nodes.keys(), ...peers.keys()].map(peer),
    }),
  };
  const readDevice = () => {
    device.reads += 1;
    return device.read();
  };
  const monitor = monitorOf(readDevice, clock);
  const probes = NO_TARGETS;
  const reader = new LiveReader({ mesh: meshOptions(), interface: "kilo0" } as AgentOptions, {
    tunnels: {
      read: () => monitor.read(),
      progress: new Map(),
      unresponsive: new Set([key(1)]),
      candidatesOf: (publicKey) =>
        (publicKey === key(1) ? [1, 2] : [3]).map((n) => ({ endpoint: endpointAt(n), source: "annotation" })),
    },
    wireguard: "kernel",
    plan: () => ({
      mtu: 1420,
      port: 1,
      nodes,
      peers,
      inboundOnly: new Set([key(2)]),
      probes,
      host: { addresses: [], privateLink: undefined, router: undefined, hasPodGateways: false },
      topology,
    }),
    api: () => ({ denials: [] }),
    forwarding: () => ({ foreignDrops: [] }),
    metrics: createAgentMetrics(),
    clock,
  });
  return { clock, device, reader, peers };
}

describe("LiveReader", () => {
  it("names each tunnel's owner, and leaves out the preshared key", async () => {
    assert.deepEqual(JSON.parse(JSON.stringify((await setUp().reader.status()).tunnels)), [
      {
        publicKey: key(1),
        owner: { kind: "Node", name: "b1" },
        candidates: ["0.0.0.1:51820", "0.0.0.2:51820"],
        ...COUNTERS,
        inboundOnly: false,
        unresponsive: true,
      },
      {
        publicKey: key(2),
        owner: { kind: "Peer", name: "laptop" },
        ...COUNTERS,
        inboundOnly: true,
        unresponsive: false,
      },
    ]);
  });

  it("reads the device once for a burst of scrapes, and drops the series of a removed peer", async () => {
    const { clock, device, reader, peers } = setUp();
    const scrapes = [
      ...(await Promise.all([reader.metrics(POD), reader.metrics(POD)])),
      await reader.metrics(POD),
    ];
    for (const text of scrapes) assert.match(text, /^wireguard_sent_bytes_total{.*peer="laptop"} 20$/m);
    assert.equal(device.reads, 1);
    peers.clear();
    await clock.advance(15_000);
    const text = await reader.metrics(POD);
    assert.doesNotMatch(text, /peer="laptop"/);
    assert.match(text, /^wireguard_sent_bytes_total{.*peer="b1"} 20$/m);
  });

  it("gives the tunnel metrics to a public address only if it is a node's or a pod's", async () => {
    const { reader } = setUp();
    for (const client of ["127.0.0.1", "fd00::1", "203.0.113.1", "203.0.113.2", "198.51.100.7"])
      assert.match(await reader.metrics(address(client)), /peer="laptop"/, client);
    for (const client of [address("203.0.113.3"), address("2001:db8::1"), undefined]) {
      const text = await reader.metrics(client);
      assert.doesNotMatch(text, /peer="laptop"|^wireguard_/m);
      assert.match(text, /^kilo_nodes 0$/m);
    }
  });

  it("limits the series of Nodes without hiding Peers", async () => {
    const nodes = new Map(Array.from({ length: 5_000 }, (_, i) => [`key${i}` as PublicKey, `n${i}`]));
    const text = await setUp(nodes).reader.metrics(POD);
    assert.equal(text.match(/^wireguard_sent_bytes_total/gm)?.length, 251);
    assert.match(text, /peer="laptop"/);
    assert.match(text, /^kilomesh_peers_without_metrics 4750$/m);
  });

  it("still answers while the device hangs, without starting more reads", async () => {
    const { clock, device, reader } = setUp();
    device.read = () => new Promise(() => {});
    const status = reader.status();
    await clock.advance(2_000);
    assert.match((await status).tunnelsError ?? "", /did not respond/);
    const metrics = reader.metrics(POD);
    await clock.advance(2_000);
    assert.match(await metrics, /^kilo_nodes 0$/m);
    assert.equal(device.reads, 1);
  });
});
