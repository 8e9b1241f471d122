/** The drivers of failover probes against the kernel: this namespace and one neighbour. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import { after, before, describe, it } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { EchoSockets, RouteChecker } from "../../../../src/linux/index.ts";
import { address } from "../../../../src/mesh/fixtures.test-kit.ts";
import { requireFreshNamespace } from "./namespace.ts";

const sh = (script: string) => execFileSync("sh", ["-ec", script]);

const NETWORK = `
  mkdir -p /run/netns && mount -t tmpfs none /run/netns
  ip netns add other; ip link set lo up
  ip link add near type veth peer name near netns other
  configure() { $1 link set near up; $1 addr add 10.0.1.$2/24 dev near; $1 addr add fd01::$2/64 dev near nodad; }
  configure ip 2; configure "ip -n other" 1
`;

describe("the drivers of failover probes", () => {
  before(() => {
    requireFreshNamespace();
    sh(NETWORK);
  });
  after(() => sh("ip link del near; ip netns del other; umount /run/netns"));

  for (const [kind, groups] of Object.entries({ raw: "1 0", ping: "0 0" })) {
    for (const network of ["10.0.1.", "fd01::"]) {
      it(`collects each reply from ${network}1 once on a ${kind} socket, with its age`, async (t) => {
        writeFileSync("/proc/sys/net/ipv4/ping_group_range", groups);
        const echoes = new EchoSockets();
        t.after(() => echoes.close());
        const send = (id: number, host: number) =>
          echoes.send(id, address(`${network}${host}`), address(`${network}2`));
        const ages = new Map<number, number>();
        const collect = () => echoes.collect((id, age) => ages.set(id, age));
        // The first request also resolves the neighbour.
        assert.equal(send(1, 1), "sent");
        while (collect()) await sleep(20, undefined, { signal: t.signal });
        await sleep(50);
        assert.deepEqual([send(2, 1), send(3, 1), send(4, 9)], ["sent", "sent", "sent"]);
        await sleep(200);
        assert.equal(collect(), true);
        assert.deepEqual([...ages.keys()], [1, 2, 3]);
        assert.ok((ages.get(2) ?? 0) > 100);
        assert.equal(echoes.send(5, address(`${network}1`), address(`${network}7`)), "failed");
      });
    }
  }

  it("sees a change of a route or a rule at once", (t) => {
    const routes = new RouteChecker();
    t.after(() => routes.close());
    for (const [ip, target, gateway, source] of [
      ["ip -4", "10.9.9.9", "10.0.1.1", "10.0.1.2"],
      ["ip -6", "fd09::9", "fd01::1", "fd01::2"],
    ] as const) {
      const isRouted = () => routes.usesLink(routes.route(address(target), address(source)), "near");
      for (const [script, expected] of [
        [`${ip} route add ${target} via ${gateway}`, true],
        [`${ip} rule add from ${source} to ${target} unreachable`, false],
        [`${ip} rule del from ${source} to ${target} unreachable`, true],
        [`${ip} route del ${target}`, false],
      ] as const) {
        sh(script);
        assert.deepEqual([isRouted(), isRouted()], [expected, expected], script);
      }
    }
  });

  it("reads the carrier", (t) => {
    const routes = new RouteChecker();
    t.after(() => routes.close());
    assert.deepEqual([routes.hasCarrier("near"), routes.hasCarrier("missing")], [true, false]);
    sh("ip -n other link set near down");
    assert.equal(routes.hasCarrier("near"), false);
  });
});
