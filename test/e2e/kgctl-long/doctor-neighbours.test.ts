/** Doctor on hosts that run other software too, or have the remains of it. */
import assert from "node:assert/strict";
import { after, before, describe, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { DEMO, DEMO_KG_FLAGS, type Lab, type Pod, waitForPaths } from "../../../src/lab/index.ts";
import { allPairs } from "../../../src/lab/probes/paths.ts";
import type { ClusterStatus } from "../../../src/status/cluster/index.ts";
import { untilFinding, untilHealthy, whileBroken, withRule } from "../kgctl/doctor-support.ts";
import { kgctlOutput, startMesh } from "../kgctl/support.ts";

describe("kgctl doctor beside other software", () => {
  let lab: Lab;
  let pods: Pod[];
  before(async () => {
    ({ lab, pods } = await startMesh(DEMO, DEMO_KG_FLAGS));
    await untilHealthy(lab);
  });
  after(() => lab?.stop());

  const script = (name: string, apply: string, undo: string) => async () => {
    await lab.host(name).run(["sh", "-ec", apply]);
    return async () => void (await lab.host(name).run(["sh", "-ec", undo]));
  };

  async function leaders(): Promise<string[]> {
    const { nodes }: ClusterStatus = JSON.parse(await kgctlOutput(lab, "status", "-o", "json"));
    return nodes.flatMap(({ name, role, tookOver }) =>
      role === "leader" ? `${name} ${tookOver?.from}` : [],
    );
  }

  test("names a bridge that has a remote tunnel address, while pods keep working", () =>
    whileBroken(
      lab,
      script(
        "home-1",
        "ip link add nerdctl0 type bridge; ip address add 10.4.0.2/24 dev nerdctl0; ip link set nerdctl0 up",
        "ip link delete nerdctl0",
      ),
      async () => {
        await sleep(3_000);
        await waitForPaths(allPairs(pods), { deadline: 30_000 });
        assert.match(
          await kgctlOutput(lab, "doctor"),
          /^warning network-collision: Node home-1\n.*\n?.*nerdctl0/m,
        );
      },
    ));

  test("a remote route that diverts the replies to a standby causes no failover", async () => {
    const before = await leaders();
    const route = "blackhole 10.244.2.0/25";
    await whileBroken(lab, script("home-1", `ip route add ${route}`, `ip route del ${route}`), async () => {
      await untilFinding(lab, "error route-diverted home-1");
      await sleep(15_000);
      assert.deepEqual(await leaders(), before);
    });
  });

  test("names a CNI file that sorts before the agent's, and leaves it in place", () => {
    const file = "/etc/cni/net.d/10-flannel.conflist";
    return whileBroken(lab, script("south-2", `echo '{"name":"cbr0"}' >${file}`, `rm ${file}`), async () => {
      assert.match(
        (await untilFinding(lab, "error cni-file-shadowed south-2")).cause,
        /10-flannel\.conflist/,
      );
    });
  });

  test("names a standby whose WireGuard port is closed", () =>
    whileBroken(lab, withRule(lab, "north-2", "input", "udp dport 51820 drop"), () =>
      untilFinding(lab, "warning standby-not-ready north-2", 90_000),
    ));

  test("names a node that loses a third of its packets", () =>
    whileBroken(lab, withRule(lab, "home-1", "input", "udp dport 51820 numgen random mod 3 == 0 drop"), () =>
      untilFinding(lab, "warning packet-loss home-1"),
    ));

  test("names the condition NetworkUnavailable", () => {
    const set = (status: string) =>
      lab.controlPlane.api.expect(
        "PATCH",
        "/api/v1/nodes/south-1/status",
        { status: { conditions: [{ type: "NetworkUnavailable", status, reason: "CalicoIsDown" }] } },
        "application/merge-patch+json",
      );
    const fault = () => set("True").then(() => async () => void (await set("False")));
    return whileBroken(lab, fault, () => untilFinding(lab, "error network-unavailable south-1"));
  });
});
