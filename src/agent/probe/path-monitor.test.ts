import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { type EchoOutcome, NO_MESH_ROUTE } from "../../linux/index.ts";
import {
  address,
  type InputSketch,
  key,
  NOW,
  node,
  peer,
  planInput,
  twoLocations,
} from "../../mesh/fixtures.test-kit.ts";
import { planHost } from "../../mesh/index.ts";
import { createFakeClock } from "../../runtime/fake-clock.test-kit.ts";
import { createLogger } from "../../telemetry/index.ts";
import type { PeerStatus } from "../../wireguard/index.ts";
import type { ObservedHost } from "../reconciler.ts";
import { createAgentMetrics } from "../status/metrics.ts";
import { summarizePlan } from "../status/plan-summary.ts";
import { monitorOf } from "../wireguard/peers.test-kit.ts";
import { PathMonitor } from "./path-monitor.ts";

const REPLY = { kind: "reply", rttMs: 1 } as const;
const LOST = { kind: "lost" } as const;
const [A1, A2, A1_TUNNEL, B1_TUNNEL] = ["10.0.1.1", "10.0.1.2", "10.4.0.1", "10.4.0.2"];

/** In `twoLocations`, a1 leads a2, and b1 leads the other location. */
function setUp(hostname: string, sketch: InputSketch = {}, addresses = ["10.244.0.1", "10.244.1.1"]) {
  const clock = createFakeClock(NOW * 1_000);
  const links = [{ addresses: addresses.map((text) => ({ address: address(text) })) }];
  const observed = { facts: { links }, discovered: {} } as unknown as ObservedHost;
  const plan = planHost(planInput(hostname, sketch));
  const world = {
    plan: summarizePlan(plan, observed),
    echo: (_to: string, _from: string | undefined): EchoOutcome => REPLY,
    connects: false,
    router: undefined as string | undefined,
    unavailable: undefined as string | undefined,
    /** Changes to an idle peer with a session, by seconds since the start. */
    counters: (_seconds: number, _peer: Pick<PeerStatus, "publicKey">): Partial<PeerStatus> => ({}),
    hangs: false,
    pinged: [] as string[],
    reads: 0,
  };
  const lines: string[] = [];
  const metrics = createAgentMetrics();
  const readDevice = async () => {
    world.reads += 1;
    if (world.hangs) await new Promise(() => {});
    const idle = { latestHandshake: NOW, sentBytes: 0, receivedBytes: 0 };
    const peers = plan.state.mesh?.device.peers ?? [];
    return {
      listenPort: 1,
      peers: peers.map((each) => ({ ...each, ...idle, ...world.counters(clock.elapsed() / 1_000, each) })),
    };
  };
  const monitor = new PathMonitor(
    { probePaths: true, port: 1107 },
    {
      plan: () => world.plan,
      prober: {
        whyUnavailable: () => world.unavailable,
        gatewayTo: () => (world.router === undefined ? undefined : address(world.router)),
        connect: async () => world.connects,
        echo: ({ target, source, timeoutMs }) => {
          world.pinged.push(target.text);
          const outcome = world.echo(target.text, source?.text);
          return new Promise((resolve) =>
            clock.after(outcome === LOST ? timeoutMs : 1, () => resolve(outcome)),
          );
        },
      },
      tunnels: monitorOf(readDevice, clock),
      metrics,
      log: createLogger({ level: "info", write: (line) => lines.push(line) }),
      clock,
    },
  );
  monitor.start();
  const after = async (seconds: number) => {
    await clock.advance(seconds * 1_000);
    return monitor.status.broken.map(({ kind, to, cause }) => `${kind} ${to.name} ${cause}`);
  };
  const replan = (next: InputSketch) => {
    world.plan = summarizePlan(planHost(planInput(hostname, next)), observed);
  };
  return { world, after, replan, lines, metrics, monitor };
}

const losing =
  (...targets: string[]) =>
  (to: string) =>
    targets.includes(to) ? LOST : REPLY;

const server = (spec: object = {}) =>
  peer("server", {
    publicKey: key(9),
    allowedIPs: ["10.5.0.0/24"],
    endpoint: { dnsOrIP: { ip: "192.0.2.9" }, port: 51820 },
    ...spec,
  });

describe("tunnels", () => {
  it("reports a dead one within 30 s and once, and then its recovery", async () => {
    const { world, after, lines, metrics } = setUp("a1");
    assert.deepEqual(await after(60), []);
    world.echo = losing(B1_TUNNEL);
    assert.deepEqual(await after(19), []);
    assert.deepEqual(await after(7), ["tunnel b1 udp-blocked"]);
    assert.match(metrics.registry.render(), /^kilomesh_broken_paths\{kind="tunnel"\} 1$/m);
    await after(300);
    world.echo = losing();
    assert.deepEqual(await after(6), []);
    assert.equal(lines.length, 2);
    assert.match(
      lines.join(""),
      /"warn".*b1 \([\d.]+:51820\).*Allow inbound UDP port 51820 to [\d.]+ \(b1\).*works again.*Node\/b1/s,
    );
  });

  it("ignores three lost rounds in a row", async () => {
    const { world, after, lines } = setUp("a1");
    let round = 0;
    world.echo = (to) => (to === B1_TUNNEL && ++round % 4 > 0 ? LOST : REPLY);
    await after(300);
    assert.deepEqual(lines, []);
  });

  it("trusts WireGuard's keepalives if the host drops all probes", async () => {
    const { world, after, lines } = setUp("a1");
    world.echo = losing(B1_TUNNEL);
    world.counters = (seconds) => ({
      latestHandshake: NOW + 120 * Math.floor(seconds / 120),
      sentBytes: seconds * 100,
      receivedBytes: 32 * Math.floor(seconds / 15),
    });
    await after(300);
    assert.deepEqual(lines, []);
  });

  it("leaves a tunnel that this host may not ping to the counters", async () => {
    const { world, after } = setUp("a1");
    world.echo = (to) => (to === B1_TUNNEL ? { kind: "error", code: "EPERM" } : REPLY);
    assert.deepEqual(await after(60), []);
  });

  it("does not take handshake initiations for a working tunnel", async () => {
    const { world, after } = setUp("a1");
    world.echo = losing(B1_TUNNEL);
    world.counters = (seconds) => ({ latestHandshake: 0, receivedBytes: seconds * 30 });
    assert.deepEqual(await after(30), ["tunnel b1 replies-lost"]);
  });

  it("reports a diverted route although packets arrive", async () => {
    const { world, after } = setUp("a1");
    world.echo = (to) => (to === B1_TUNNEL ? { kind: "error", code: NO_MESH_ROUTE } : REPLY);
    world.counters = (seconds) => ({ receivedBytes: seconds * 100 });
    assert.deepEqual(await after(30), ["tunnel b1 no-route"]);
  });

  it("goes on while the device hangs, with one read outstanding", async () => {
    const { world, after } = setUp("a1");
    Object.assign(world, { hangs: true, echo: losing(B1_TUNNEL) });
    assert.deepEqual(await after(30), ["tunnel b1 device-unreadable"]);
    assert.equal(world.reads, 1);
  });

  it("names the fixes if both ends are behind NAT", async () => {
    const behindNat = (ip: string) => ({
      endpoint: `${ip}:51820`,
      keepalive: 10,
      annotations: { leader: "true" },
    });
    const nodes = twoLocations({ a1: behindNat(A1), b1: behindNat("10.0.2.1") });
    const { world, after, lines } = setUp("a1", {
      nodes: nodes.filter(({ metadata }) => metadata.name.endsWith("1")),
    });
    world.echo = () => LOST;
    assert.deepEqual(await after(30), ["tunnel b1 both-behind-nat"]);
    assert.match(lines.join(), /Forward a UDP port.*force-endpoint.*public address.*IPv6/);
  });

  it("does not call it a recovery when the node leaves the mesh", async () => {
    const { world, after, replan, lines } = setUp("a1");
    world.echo = losing(B1_TUNNEL);
    await after(30);
    replan({ nodes: twoLocations().filter(({ metadata }) => metadata.name.startsWith("a")) });
    assert.deepEqual(await after(6), []);
    assert.match(lines.at(-1) ?? "", /no longer tracked/);
  });

  it("checks a Peer that has an endpoint, and no laptop", async () => {
    const laptop = peer("laptop", { publicKey: key(8), allowedIPs: ["10.6.0.1/32"] });
    const { world, after } = setUp("a1", { peers: [server(), laptop] });
    world.echo = losing("10.5.0.1", "10.6.0.1");
    world.counters = (seconds) => ({ sentBytes: seconds * 100 });
    assert.deepEqual(await after(30), ["tunnel server peer-silent"]);
    assert.ok(!world.pinged.includes("10.6.0.1"));
  });

  it("pings no address of a third party or of another peer", async () => {
    const inner = peer("inner", { publicKey: key(8), allowedIPs: ["10.5.0.0/28"] });
    const { world, after } = setUp("a1", {
      peers: [server({ allowedIPs: ["8.0.0.0/8", "10.5.0.0/24"] }), inner],
    });
    await after(10);
    assert.deepEqual([...new Set(world.pinged)].sort(), [A2, B1_TUNNEL]);
  });
});

describe("without the capability to probe", () => {
  it("says so once, and finds a dead tunnel that has traffic", async () => {
    const { world, after, lines, monitor } = setUp("a1");
    world.unavailable = "no NET_RAW";
    assert.deepEqual(await after(60), []);
    world.counters = (seconds) => ({ sentBytes: (seconds - 59) * 100 });
    assert.deepEqual(await after(30), ["tunnel b1 udp-blocked"]);
    assert.equal(lines.filter((line) => line.includes("no NET_RAW")).length, 1);
    assert.deepEqual([monitor.status.probesUnavailable, world.pinged], ["no NET_RAW", []]);
  });

  it("does not expect answers to keepalives", async () => {
    const { world, after } = setUp("a1");
    world.unavailable = "no NET_RAW";
    world.counters = (seconds) => ({ persistentKeepalive: 1, sentBytes: 32 * Math.floor(seconds) });
    assert.deepEqual(await after(120), []);
  });
});

describe("a mesh of 1,000 leaders", () => {
  const keyOf = (index: number) =>
    Buffer.from(String(index).padStart(32)).toString("base64") as PeerStatus["publicKey"];
  const nodes = Array.from({ length: 1_000 }, (_, index) => {
    const low = `${index >> 8}.${index & 255}`;
    return node({
      name: `n${index}`,
      key: keyOf(index),
      endpoint: `198.18.${low}:51820`,
      podCIDR: `11.${low}.0/24`,
    });
  });

  it("leaves most tunnels idle, and probes those that the counters suspect", async () => {
    const { world, after } = setUp("n0", { nodes });
    await after(120);
    const sample = new Set(world.pinged);
    assert.deepEqual([sample.size, world.reads], [32, 5]);
    world.echo = (to) => (sample.has(to) ? REPLY : LOST);
    world.counters = (seconds, { publicKey }) =>
      publicKey === keyOf(777) ? { sentBytes: seconds * 100 } : {};
    assert.deepEqual(await after(50), ["tunnel n777 udp-blocked"]);
    assert.equal(new Set(world.pinged).size, 33);
  });

  it("keeps to its budgets when all tunnels die, and sees all recover", async () => {
    const { world, after, lines, monitor } = setUp("n0", { nodes });
    world.echo = () => LOST;
    world.counters = (seconds) => ({ sentBytes: seconds * 100 });
    assert.equal((await after(60)).length, 100);
    assert.deepEqual([monitor.status.omitted, lines.length], [899, 100]);
    assert.ok(world.pinged.length <= 12 * (32 + 16));
    world.echo = () => REPLY;
    world.counters = () => ({});
    assert.deepEqual(await after(330), []);
  });
});

describe("next hops", () => {
  const fromPods = (_to: string, from: string | undefined) => (from === undefined ? REPLY : LOST);

  it("tells a routed network from one that drops pod addresses", async () => {
    const { world, after } = setUp("a2");
    world.echo = fromPods;
    assert.deepEqual(await after(30), ["next-hop a1 pod-traffic-dropped"]);
    world.router = "10.0.1.254";
    assert.deepEqual(await after(10), ["next-hop a1 not-layer-2"]);
  });

  it("tests the leader from a follower that has never run a pod", async () => {
    const { world, after } = setUp("a2", {}, [A2]);
    Object.assign(world, { router: "10.0.1.254", echo: losing(A1_TUNNEL) });
    assert.deepEqual(await after(30), ["next-hop a1 not-layer-2"]);
    assert.ok(!world.pinged.includes(B1_TUNNEL), "the reply to an internal IP may be unencrypted");
  });

  it("probes through IPIP where crosssubnet meets /32 addresses", async () => {
    const nodes = twoLocations({ a1: { internalIP: `${A1}/32` }, a2: { internalIP: `${A2}/32` } });
    const own = { location: { address: address(A2), mtu: 1450 } };
    const { world, after } = setUp("a2", { nodes, own, options: { encapsulate: "crosssubnet" } });
    world.router = "10.0.1.254";
    assert.deepEqual(await after(30), []);
    world.echo = fromPods;
    assert.deepEqual(await after(30), ["next-hop a1 ipip-blocked"]);
  });

  it("reports a dead leader once, and not for each remote location", async () => {
    const { world, after } = setUp("a2");
    world.echo = () => LOST;
    assert.deepEqual(await after(30), ["next-hop a1 neighbour-unreachable"]);
  });

  it("reports a leader that answers but does not forward", async () => {
    const { world, after } = setUp("a2");
    // The leader would refuse a TCP connection in the same way.
    world.connects = true;
    world.echo = (to) =>
      to === B1_TUNNEL ? { kind: "error", code: "ECONNREFUSED", from: address(A1) } : REPLY;
    assert.deepEqual(await after(30), ["forwarded b1 not-forwarded"]);
  });

  it("accepts TCP, a rejection by the target, or forwarding as proof", async () => {
    const rejecting = (to: string) => ({ kind: "error", code: "EACCES", from: address(to) }) as const;
    for (const change of [{ echo: () => LOST, connects: true }, { echo: rejecting }, { echo: losing(A1) }]) {
      const { world, after, lines } = setUp("a2");
      Object.assign(world, change);
      await after(60);
      assert.deepEqual(lines, []);
    }
  });
});
