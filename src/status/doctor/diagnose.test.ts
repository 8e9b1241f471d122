import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { key, NOW } from "../../mesh/fixtures.test-kit.ts";
import { CLUSTERMESH_LABELS } from "../../mesh/index.ts";
import { noAnswer } from "../cluster/index.ts";
import type { TunnelStatus } from "../live-status.ts";
import { diagnose } from "./diagnose.ts";
import { answer, type MeshSketch, NOW_MS, result, round, simulate } from "./evidence.test-kit.ts";
import type { Evidence } from "./evidence.ts";

const run = (sketch: MeshSketch, more: Partial<Evidence> = {}) => diagnose({ ...simulate(sketch), ...more });

/** Asserts the codes and objects of all findings, and returns the first. */
function expect(sketch: MeshSketch, headlines: string[], more: Partial<Evidence> = {}) {
  const { findings } = run(sketch, more);
  assert.deepEqual(
    findings.map(({ code, objects }) => [code, ...objects.map(({ name }) => name)].join(" ")),
    headlines,
  );
  return findings[0];
}

const silent = (node: string, reason: Parameters<typeof noAnswer>[0]) => (name: string) =>
  name === node ? { status: noAnswer(reason, "no answer"), probes: [], laterStatus: undefined } : {};

/** An uneven sample, so that some tunnels are probed from one end, some from both, and some not at all. */
const sample = (from: string, to: string) => (Number(from.slice(1)) ** 2 + 2 * Number(to.slice(1))) % 5 < 2;

describe("a mesh of 100 leaders", () => {
  const size = 100;
  const cutOff = (from: string, to: string) => from === "n7" || to === "n7";

  it("is healthy", () => {
    const { result, summary } = run({ size });
    assert.deepEqual([result, summary.agents, summary.paths], ["healthy", 100, 9_900]);
  });

  it("gives one finding for a dead node, also once it is stale", () => {
    const sketch = { size, drops: cutOff, agent: silent("n7", "timeout") };
    assert.match(
      expect(sketch, ["agent-unreachable n7"])?.cause ?? "",
      /probes of n1, n10, n100 and 96 more$/,
    );
    const problems = () => [
      { object: { kind: "Node", name: "n7" }, reason: "node-stale", message: "old" } as const,
    ];
    expect({ ...sketch, nodes: { n7: { lastSeen: NOW - 300 } }, problems }, ["agent-unreachable n7"]);
  });

  for (const [probed, probes] of [
    ["all", () => true],
    ["some", sample],
  ] as const) {
    it(`gives one finding for a blocked node if ${probed} tunnels are probed`, () => {
      const directionOf = (drops: typeof cutOff) =>
        expect({ size, probes, drops }, ["no-handshake n7"])?.details?.direction;
      assert.equal(
        directionOf((_from, to) => to === "n7"),
        "inbound",
      );
      assert.equal(
        directionOf((from) => from === "n7"),
        "outbound",
      );
      assert.equal(directionOf(cutOff), "both");
    });
  }

  it("finds the direction if the peers were created during the probes", () => {
    const withoutPeers = simulate({ size: 2, live: () => ({ tunnels: [] }) }).mesh;
    const agent = (name: string) => ({
      status: ("agents" in withoutPeers && withoutPeers.agents.get(name)?.status) || assert.fail(name),
    });
    const finding = expect({ size: 2, drops: (_from, to) => to === "n1", agent }, ["no-handshake n1"]);
    assert.equal(finding?.details?.direction, "inbound");
  });

  it("keeps two causes apart", () => {
    expect({ size, drops: (from, to) => to === "n7" || from === "n9" }, [
      "no-handshake n7",
      "no-handshake n9",
    ]);
  });

  it("gives one finding if no agent can be reached, and does not count them as checked", () => {
    const agent = (name: string) => ({
      status: noAnswer("unreachable", `dial 10.0.0.${name.slice(1)}:10250`),
      probes: [],
    });
    const { findings, unchecked } = run({ size, agent });
    assert.deepEqual(
      findings.map(({ code, objects }) => [code, objects.length]),
      [["agent-unreachable", 100]],
    );
    assert.deepEqual(
      unchecked.map(({ nodes }) => nodes.length),
      [100],
    );
  });
});

describe("agents", () => {
  it("that have lost the API server explain their stale node", () => {
    const lastError = { at: NOW_MS, verb: "patch", resource: "nodes", message: "timeout" };
    const live = (name: string) => (name === "n2" ? { api: { denials: [], lastError } } : {});
    const finding = expect({ size: 2, live, nodes: { n2: { lastSeen: NOW - 300 } } }, ["agent-api-error n2"]);
    assert.equal(finding?.severity, "error");
  });

  it("may be left off a node on purpose", () => {
    const evidence = simulate({ size: 2, nodes: { n2: { lastSeen: 0 } }, agent: silent("n2", "no-pod") });
    assert.deepEqual(
      [diagnose(evidence).result, diagnose(evidence, ["agent-missing"]).result],
      ["error", "healthy"],
    );
  });
});

describe("tunnels", () => {
  it("says if neither end can be reached through NAT", () => {
    const behindNat = (address: string) => ({ endpoint: `${address}:51820`, keepalive: 10 });
    const nodes = { n1: behindNat("192.168.1.2"), n2: behindNat("192.168.2.2") };
    assert.match(
      expect({ size: 2, nodes, drops: () => true }, ["no-handshake n2"])?.cause ?? "",
      /behind NAT/,
    );
  });

  it("does not guess the direction to an agent that has no status", () => {
    const sketch = {
      size: 3,
      drops: (_from: string, to: string) => to === "n1",
      agent: silent("n1", "unsupported"),
    };
    assert.equal(expect(sketch, ["no-handshake n1"])?.details?.direction, "unknown");
  });

  it("are not hidden by an ignored finding", () => {
    const live = (name: string) => (name === "n2" ? { now: NOW_MS + 600_000 } : {});
    const evidence = simulate({ size: 2, live, drops: (_from, to) => to === "n2" });
    const codes = (...ignored: string[]) => diagnose(evidence, ignored).findings.map(({ code }) => code);
    assert.deepEqual([codes(), codes("clock-skew")], [["clock-skew"], ["no-handshake"]]);
  });

  it("does not guess the direction to an agent that cannot read its device", () => {
    const live = (name: string) => (name === "n1" ? { tunnels: [], tunnelsError: "no response" } : {});
    assert.equal(
      expect({ size: 3, live, drops: (...ends) => ends.includes("n1") }, ["no-handshake n1"])?.details
        ?.direction,
      "unknown",
    );
  });

  it("counts a reply in any round", () => {
    const agent: MeshSketch["agent"] = (name, { probes }) => ({
      probes: [round(result("tunnel", name === "n1" ? "n2" : "n1", false)), ...probes],
    });
    expect({ size: 2, agent }, []);
  });
});

describe("paths", () => {
  const probing = (...results: ReturnType<typeof result>[]) => ({
    size: 2,
    agent: (name: string) => ({ probes: [name === "n1" ? round(...results) : round()] }),
  });
  const lost = { size: 1420, sent: 4, received: 0 };

  it("have no MTU problem if path MTU discovery works", () => {
    expect(
      probing(
        result("tunnel", "n2", true, { full: { ...lost, error: { code: "EMSGSIZE" } }, pathMtu: 1300 }),
      ),
      [],
    );
  });

  it("do not suggest an MTU that the agent rejects", () => {
    const finding = expect(probing(result("tunnel", "n2", true, { full: lost, pathMtu: 1100 })), [
      "path-mtu n2",
    ]);
    assert.match(finding?.fix ?? "", /cannot be lower than 1280/);
  });

  it("blame IPIP only if plain pings pass", () => {
    expect(probing(result("direct", "n2", true), result("ipip", "n2", false)), ["ipip-blocked n2"]);
    expect(probing(result("direct", "n2", false), result("ipip", "n2", false)), ["neighbour-unreachable n2"]);
    assert.equal(run(probing(result("direct", "n2", false), result("ipip", "n2", true))).result, "healthy");
  });

  it("blame pod addresses only if plain pings pass, and nothing else shows that they are carried", () => {
    const blocked = [result("direct", "n2", true), result("pod", "n2", false)];
    const forwarded = (works: boolean) => result("forwarded", "n3", works, { via: "n2" });
    expect(probing(...blocked), ["pod-traffic-dropped n1 n2"]);
    expect(probing(...blocked, forwarded(true)), []);
    assert.equal(run(probing(result("direct", "n2", false), result("pod", "n2", true))).result, "healthy");
  });

  it("that fail behind a leader are never healthy, whichever end probed the tunnel", () => {
    const mesh = (prober: string) => ({
      size: 3,
      probes: (from: string) => from === prober,
      agent: (name: string) =>
        name === "n1"
          ? { probes: [round(result("direct", "n2", true), result("forwarded", "n3", false, { via: "n2" }))] }
          : {},
    });
    expect(mesh("n2"), ["forwarding-dropped n2"]);
    expect(mesh("n3"), ["forwarding-dropped n2"]);
    assert.equal(run(mesh("none")).result, "incomplete");
  });

  it("are unchecked if plain pings are the only evidence, or the agent cannot probe", () => {
    assert.equal(run(probing(result("direct", "n2", false))).result, "incomplete");
    const agent = () => ({ probes: [answer({ ...round().value, unavailable: "no raw socket" })] });
    assert.deepEqual(run({ size: 2, agent }).unchecked, [
      { checks: ["paths"], nodes: ["n1", "n2"], reason: "no raw socket" },
    ]);
  });
});

describe("a Peer with an endpoint and an expired session", () => {
  function findingsOf(fields: Partial<TunnelStatus>, labels = {}) {
    const tunnel: TunnelStatus = {
      publicKey: key(9),
      owner: { kind: "Peer", name: "remote" },
      latestHandshake: NOW - 190,
      sentBytes: 148,
      receivedBytes: 92,
      persistentKeepalive: 0,
      inboundOnly: false,
      ...fields,
    };
    const evidence = simulate({ size: 1, live: () => ({ tunnels: [tunnel] }) });
    assert.ok("input" in evidence.mesh);
    const spec = {
      publicKey: key(9),
      allowedIPs: ["10.5.0.1/32"],
      endpoint: { dnsOrIP: { ip: "198.51.100.1" }, port: 51820 },
    };
    const input = { ...evidence.mesh.input, peers: [{ metadata: { name: "remote", labels }, spec }] };
    return diagnose({ ...evidence, mesh: { ...evidence.mesh, input } }).findings;
  }

  it("is no finding before the next keepalive, or if it has answered since the agent's poll", () => {
    assert.deepEqual(findingsOf({ persistentKeepalive: 25, unresponsive: false }), []);
    assert.deepEqual(findingsOf({ latestHandshake: NOW - 1, unresponsive: true }), []);
  });

  it("is a finding if traffic gets no answer, and an error if it belongs to a joined cluster", () => {
    const [own] = findingsOf({ unresponsive: true });
    assert.deepEqual([own?.code, own?.severity], ["peer-no-handshake", "warning"]);
    const [joined] = findingsOf({ unresponsive: true }, { [CLUSTERMESH_LABELS.source]: "edge" });
    assert.equal(joined?.severity, "error");
    assert.match(joined?.fix ?? "", /in cluster edge/);
  });
});

describe("clocks", () => {
  const ahead =
    (seconds: number, ...names: string[]) =>
    (name: string) =>
      names.includes(name) ? { now: NOW_MS + seconds * 1_000 } : {};

  it("allow for a slow response", () => {
    const agent: MeshSketch["agent"] = (_name, { status }) => ({
      status: { ...status, ...{ receivedAt: NOW_MS + 12_000 } },
    });
    expect({ size: 2, agent }, []);
  });

  it("blame the API server if all nodes agree with each other", () => {
    const finding = expect({ size: 3, live: ahead(40, "n1", "n2", "n3") }, ["clock-skew kube-apiserver"]);
    assert.deepEqual(finding?.details, { seconds: -40 });
    expect({ size: 3, live: ahead(40, "n1", "n2") }, ["clock-skew n1 n2"]);
  });

  it("are taken from the check-in of an agent that has no status", () => {
    const sketch = { size: 2, nodes: { n2: { lastSeen: NOW + 90 } }, agent: silent("n2", "unsupported") };
    assert.deepEqual(expect(sketch, ["clock-skew n2"])?.details, { seconds: 90 });
  });
});

describe("the planner's problems", () => {
  it("include those that only some hosts have, once", () => {
    const problem = {
      object: { kind: "Peer", name: "office" },
      reason: "name-unresolved",
      message: "no address",
    } as const;
    const finding = expect({ size: 3, problems: (name) => (name === "n2" ? [] : [problem]) }, [
      "name-unresolved office",
    ]);
    assert.equal(finding?.cause, "no address (reported by n1 and n3)");
  });

  it("give one finding for a shared endpoint", () => {
    expect({ size: 3, nodes: { n2: { endpoint: "203.0.113.1:51820" } } }, ["endpoint-shared n1 n2"]);
  });

  it("name the cause of an exclusion, and not the exclusion", () => {
    const excluded = { object: { kind: "Host", name: "n2" }, reason: "host-left-out", message: "" } as const;
    const problems = (name: string) => (name === "n2" ? [excluded] : []);
    expect({ size: 2, nodes: { n2: { podCIDR: undefined } }, problems }, ["node-without-pod-cidr n2"]);
  });

  it("keep a code that only a newer agent knows", () => {
    const problems = () => [
      JSON.parse('{"object":{"kind":"Node","name":"n1"},"reason":"constructor","message":""}'),
    ];
    assert.match(expect({ size: 2, problems }, ["constructor n1"])?.fix ?? "", /Upgrade kgctl/);
  });
});

describe("credentials", () => {
  it("of agents are no finding while something renews them", () => {
    const live = (name: string) => ({
      api: { denials: [], credentialExpiresAt: NOW_MS + 60_000, credentialRenews: name === "n1" },
    });
    expect({ size: 2, live }, ["credential-expiring n2"]);
  });

  it("of an expired member give one finding", () => {
    const member = (name: string, reason: string) => ({
      clusterMesh: "a/b",
      name,
      problems: [],
      notReady: { reason, message: "" },
    });
    const members = [member("hub", "NoOtherCluster"), member("edge", "CredentialExpired")];
    expect({ size: 1 }, ["credential-expired a/b"], { members });
  });
});
