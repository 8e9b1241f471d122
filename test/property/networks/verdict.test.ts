/** The model, and the verdict that uses it. */
import assert from "node:assert/strict";
import { describe, test } from "node:test";
import { planOf } from "../../../src/lab/scenario/file/index.ts";
import type { FileSite } from "../../../src/lab/scenario/file/schema.ts";
import type { NatKind } from "../../../src/lab/scenario/scenario.ts";
import { NetworkModel } from "./model.ts";
import { type AgentReport, judge, type ProbedPath } from "./verdict.ts";

/** Site `a` has the LAN 10.10.0.0/24 and the nodes `a1` and `a2`, site `b` has 10.11.0.0/24, and so on. */
function home(name: string, kind: NatKind, rest: Partial<FileSite> = {}): FileSite {
  const number = Number.parseInt(name, 16);
  const hosts = [{ name: `${name}1` }, { name: `${name}2` }];
  return { name, lan: `10.${number}.0.0/24`, nat: { address: `198.51.100.${number}`, kind }, hosts, ...rest };
}

const CLOUD: FileSite = { name: "c", lan: "10.12.0.0/24", hosts: [{ name: "c1", public: "203.0.113.1" }] };

function modelOf(places: FileSite[], granularity = "location"): NetworkModel {
  return new NetworkModel(planOf({ name: "test", kg: [`--mesh-granularity=${granularity}`], places }));
}

const SYMMETRIC = [home("a", "symmetric"), home("b", "symmetric"), CLOUD];

describe("the model", () => {
  const connects = (places: FileSite[], granularity?: string) =>
    modelOf(places, granularity).whyDirect("a1", "b1") !== undefined;

  test("connects nodes on one LAN, and everyone to a public node", () => {
    const model = modelOf(SYMMETRIC, "full");
    assert.match(model.whyConnected("a1", "a2") ?? "", /share a LAN/);
    assert.match(model.whyConnected("a1", "c1") ?? "", /c1 has a public/);
  });

  test("relays between two sites that both reach a third", () => {
    assert.match(modelOf(SYMMETRIC).whyConnected("a1", "b1") ?? "", /both reach c1/);
    assert.equal(
      modelOf([...SYMMETRIC.slice(0, 2), home("c", "symmetric")]).whyConnected("a1", "b1"),
      undefined,
    );
  });

  const PUNCHING = [
    ["port-restricted", "port-restricted", true],
    ["symmetric", "full-cone", true],
    ["symmetric", "address-restricted", true],
    ["symmetric", "port-restricted", false],
    ["symmetric", "symmetric", false],
  ] as const;

  for (const [a, b, expected] of PUNCHING) {
    test(`${a} and ${b} NATs ${expected ? "need a third node" : "cannot connect"}`, () => {
      assert.equal(connects([home("a", a), home("b", b), CLOUD]), expected);
      assert.equal(connects([home("a", a), home("b", b)]), false);
    });
  }

  test("a port-restricted router does not keep the ports of two tunnel ends", () => {
    assert.equal(
      connects([home("a", "port-restricted"), home("b", "port-restricted"), CLOUD], "full"),
      false,
    );
  });

  test("a forwarded port serves the whole location only through a leader", () => {
    const nat = { address: "198.51.100.9", forwards: [{ port: 51820, host: "a2" }] };
    const places = [home("a", "symmetric", { nat }), home("b", "symmetric")];
    assert.deepEqual([connects(places), connects(places, "cross")], [true, false]);
  });

  test("public IPv6 on both ends connects any NATs", () => {
    const a = home("a", "symmetric", { lan6: "2001:db8:a::/64" });
    assert.equal(connects([a, home("b", "symmetric", { lan6: "2001:db8:b::/64" })]), true);
    assert.equal(connects([a, home("b", "symmetric", { lan6: "fd00:b::/64" })]), false);
  });

  test("a third node that shares IPv6 with an end may never see its IPv4 mapping", () => {
    const cloud = { ...CLOUD, hosts: [{ name: "c1", public: "203.0.113.1", public6: "2001:db8::1" }] };
    const places = [home("a", "full-cone", { lan6: "2001:db8:a::/64" }), home("b", "full-cone")];
    assert.deepEqual([connects([...places, CLOUD]), connects([...places, cloud])], [true, false]);
  });

  test("sites without labels connect only in a full mesh", () => {
    const places = [
      home("a", "full-cone", { location: null }),
      home("b", "full-cone", { location: null }),
      CLOUD,
    ];
    assert.deepEqual([connects(places), connects(places, "full")], [false, true]);
  });
});

describe("the verdict", () => {
  // The third site reaches only the first, over IPv6, so it cannot relay.
  const model = modelOf([
    home("a", "symmetric", { lan6: "2001:db8:a::/64" }),
    home("b", "symmetric"),
    home("c", "symmetric", { lan6: "2001:db8:c::/64" }),
  ]);
  const pod = (node: string) => ({ node, address: "10.244.0.2", isPod: true });
  const path = (from: string, to: string, failure?: string): ProbedPath => {
    return { name: `${from} -> ${to}`, from: pod(from), to: pod(to), failure };
  };
  const reports = (...broken: (readonly [from: string, to: string])[]): AgentReport[] =>
    ["a1", "a2", "b1", "b2", "c1"].map((node) => ({
      node,
      leader: node.replace("2", "1"),
      broken: broken.filter(([from]) => from === node).map(([, to]) => ({ to, cause: "udp-blocked" })),
      problems: [],
    }));
  const messages = (paths: ProbedPath[], agents: AgentReport[]) =>
    judge(model, paths, agents).faults.map(({ message }) => message);

  test("a finding about the leaders' tunnel names the paths of their followers", () => {
    const paths = [path("a1", "b1", "lost"), path("b2", "a2", "lost"), path("a1", "c1")];
    const expected = { working: 1, named: 2, faults: [], falseAlarms: [] };
    assert.deepEqual(judge(model, paths, reports(["a1", "b1"])), expected);
  });

  test("a finding about another tunnel names nothing", () => {
    assert.deepEqual(messages([path("a2", "b2", "lost")], reports(["a1", "c1"])), ["no finding names it"]);
  });

  test("no finding excuses a path that must work", () => {
    assert.match(messages([path("a1", "c1", "lost")], reports(["a1", "c1"])).join(), /^must work/);
  });

  describe("with a repeated LAN", () => {
    const hosts = [{ name: "b1" }, { name: "b2", private: "10.10.0.99" }];
    const repeated = modelOf([
      home("a", "full-cone"),
      home("b", "full-cone", { lan: "10.10.0.0/24", hosts }),
      CLOUD,
    ]);
    const faultsOf = (from: string, node: string, address: string, reasons: string[]) => {
      const problems = reasons.map((reason) => ({ node: "a1", reason }));
      const paths = [{ ...path(from, node), to: { node, address, isPod: false } }];
      return judge(
        repeated,
        paths,
        reports().map((report) => ({ ...report, problems })),
      ).faults.length;
    };

    test("an address of two nodes needs a finding even if it answers", () => {
      assert.equal(faultsOf("c1", "b1", "10.10.0.11", []), 1);
      assert.equal(faultsOf("c1", "b1", "10.10.0.11", ["duplicate-prefix"]), 0);
    });

    test("an address that the mesh takes from the sender's LAN needs a finding", () => {
      assert.equal(faultsOf("a1", "b2", "10.10.0.99", []), 1);
      assert.equal(faultsOf("a1", "b2", "10.10.0.99", ["local-network-overlap"]), 0);
    });
  });

  test("a finding about a working path is a false alarm", () => {
    assert.equal(judge(model, [path("a1", "c1")], reports(["a1", "c1"])).falseAlarms.length, 1);
  });
});
