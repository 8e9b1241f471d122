import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { Probe } from "../../health/index.ts";
import { address, planInput } from "../../mesh/fixtures.test-kit.ts";
import { planHost } from "../../mesh/index.ts";
import { createFakeClock } from "../../runtime/fake-clock.test-kit.ts";
import { meshNodes, viewAt } from "./fixtures.test-kit.ts";
import { ProbeSender } from "./probe-sender.ts";

const LINKS = ["eth0", "kilo0", "wan0"];
const THROUGH: Probe = { id: 1, path: "leader", kind: "witness", target: "location:b" };

function setUp({
  link = "eth0",
  gateway = "10.1.0.1",
  addresses = ["10.1.0.2"],
  mayPing = true,
  mesh = viewAt("a2"),
  lost = [] as string[],
}) {
  const clock = createFakeClock();
  const sent: string[] = [];
  const sender = new ProbeSender({
    echoes: {
      send(_id, target, source) {
        if (mayPing) sent.push(`echo ${source?.text} > ${target.text}`);
        return mayPing ? "sent" : "not-permitted";
      },
      collect: () => false,
      close() {},
    },
    routes: {
      route: () => ({ link: LINKS.indexOf(link), gateway: address(gateway) }),
      usesLink: (route, name) => LINKS[route.link ?? -1] === name,
    },
    prober: { connect: async ({ source, target }) => sent.push(`tcp ${source?.text} > ${target.text}`) > 0 },
    gateways: { lost },
    clock,
    meshLink: "kilo0",
    port: 1108,
  });
  const host = {
    addresses: addresses.map(address),
    privateLink: "eth0",
    router: undefined,
    hasPodGateways: true,
  };
  return { sender, clock, sent, mesh, send: (probe: Probe) => sender.send(probe, mesh, host) };
}

describe("ProbeSender", () => {
  it("probes through the leader from a pod address, or else from the internal IP", () => {
    for (const addresses of [["10.1.0.2"], ["10.1.0.2", "10.42.12.1"]]) {
      const { send, sent } = setUp({ addresses });
      assert.equal(send(THROUGH), true);
      assert.deepEqual(sent, [`echo ${addresses.at(-1)} > 10.4.0.2`]);
    }
  });

  it("counts a probe through a leader that has lost its state as unanswered, without sending it", () => {
    const { send, sent } = setUp({ lost: ["a1"] });
    assert.deepEqual([send(THROUGH), sent], [true, []]);
  });

  it("probes from an internal IP that is the endpoint, which the remote leader routes into the mesh", () => {
    const nodes = meshNodes({
      a1: { annotations: { leader: "true" } },
      a2: { endpoint: "10.1.0.2:51820", annotations: { leader: "true" } },
    });
    const { send, sent } = setUp({ mesh: viewAt("a2", { nodes }) });
    send(THROUGH);
    assert.deepEqual(sent, ["echo 10.1.0.2 > 10.4.0.2"]);
    const { routes } = planHost(planInput("b1", { nodes })).state;
    assert.ok(routes.some(({ destination, link }) => destination.text === "10.1.0.2/32" && link === "mesh"));
  });

  it("probes the remote pod gateway if the host has no address of the subnet's family", () => {
    const v6 = (name: string) => [
      name,
      { internalIP: `fd00:${name[0]}::${name[1]}/64`, podCIDR: `fd42:${name}::/64` },
    ];
    const nodes = meshNodes(Object.fromEntries(meshNodes().map(({ metadata }) => v6(metadata.name))));
    const { send, sent } = setUp({
      mesh: viewAt("a2", { nodes }),
      gateway: "fd00:a::1",
      addresses: ["fd42:a2::1"],
    });
    send(THROUGH);
    assert.deepEqual(sent, ["echo fd42:a2::1 > fd42:b1::1"]);
  });

  it("probes its own tunnel from its probe address", () => {
    const { send, sent, mesh } = setUp({ link: "kilo0" });
    send({ ...THROUGH, path: "tunnel" });
    assert.deepEqual(sent, [`echo ${mesh.controlAddress?.text} > 10.4.0.2`]);
  });

  it("sends nothing that would take the default route", () => {
    const { send, sent } = setUp({ link: "wan0", gateway: "203.0.113.1" });
    const probes: Probe[] = [
      THROUGH,
      { ...THROUGH, path: "leader-tcp" },
      { ...THROUGH, path: "tunnel" },
      { id: 1, path: "lan", kind: "node", target: "a1" },
    ];
    assert.deepEqual([probes.filter(send), sent], [[], []]);
  });

  it("uses TCP if it may not open ICMP sockets", async () => {
    const { send, sent, sender, clock } = setUp({ mayPing: false });
    send(THROUGH);
    await clock.settle();
    const answered: number[] = [];
    sender.collect(clock.elapsed(), (id) => answered.push(id));
    assert.deepEqual([sent, answered], [["tcp 10.1.0.2 > 10.4.0.2"], [1]]);
  });
});
