/** Breaks the demo's mesh in one way at a time. Its laptop stays offline, and home-1 is behind NAT. */
import assert from "node:assert/strict";
import { after, before, describe, test } from "node:test";
import { executeLocally } from "../../../src/lab/hosts/command.ts";
import { DEMO, type Lab } from "../../../src/lab/index.ts";
import {
  doctor,
  headlines,
  onlyFinding,
  restartedWith,
  untilFinding,
  untilHealthy,
  whileBroken,
  withRule,
} from "./doctor-support.ts";
import { KEEP_PATHS, KGCTL, kgctl, kgctlOutput, startMesh } from "./support.ts";

const COVERAGE = `Checked 5 nodes, 1 Peer, 5 agents and 14 paths.
Looked up routes in the kernels of 5 nodes, and pinged pods on 5.
To check TCP, UDP, Services and DNS from real pods, run \`kgctl connectivity test\`.
`;

describe("kgctl doctor", () => {
  let lab: Lab;
  before(async () => {
    ({ lab } = await startMesh(DEMO, KEEP_PATHS));
    await untilHealthy(lab);
  });
  after(() => lab?.stop());

  test("finds nothing in a healthy mesh, even if the user's clock is wrong", async () => {
    const { status, stdout } = await executeLocally(
      ["faketime", "-f", "+2d", KGCTL, "doctor", "--fail-on=warning"],
      {
        environment: { KUBECONFIG: lab.controlPlane.kubeconfig, FAKETIME_DONT_FAKE_MONOTONIC: "1" },
      },
    );
    assert.equal(stdout, `The mesh is healthy. ${COVERAGE}`);
    assert.equal(status, 0);
  });

  test("names the direction in which WireGuard is blocked, and the port to open", () =>
    whileBroken(
      lab,
      { fault: "drop", from: "south-1", to: "north-1", protocol: "udp", both: false },
      async () => {
        const { status, stdout } = await kgctl(lab, "doctor");
        assert.equal(
          stdout,
          `error no-handshake: Node north-1
  Cause: no handshake can complete: WireGuard packets from south-1 do not reach north-1, although
         the other direction works
  Fix:   Allow inbound UDP port 51820 to 203.0.113.11 (north-1), in host firewalls, security groups
         and routers.

Found 1 error and 0 warnings. ${COVERAGE}`,
        );
        assert.equal(status, 1);
      },
    ));

  test("reports all tunnels of a blocked leader as one finding", () =>
    whileBroken(lab, { fault: "drop", from: "south-1", protocol: "udp" }, async () => {
      const { details } = await onlyFinding(lab, "error no-handshake south-1");
      assert.deepEqual(details, { direction: "both", nodes: ["home-1", "north-1"] });
    }));

  // The agents find such a limit in a tunnel themselves, so it would not last.
  test("measures the MTU of a location's network that drops large packets silently", () =>
    whileBroken(
      lab,
      withRule(lab, "north-2", "prerouting", "ip protocol icmp meta length > 1328 drop"),
      async () => {
        const { details, fix } = await onlyFinding(lab, "error path-mtu north-2");
        assert.deepEqual(details, { pathMtu: 1328, mtu: 1420 });
        assert.match(fix, /mesh\.mtu=1328/);
      },
    ));

  test("names the firewall that drops forwarded packets", () =>
    whileBroken(lab, { fault: "drop-forwarding", host: "south-2" }, async () => {
      const { cause } = await untilFinding(lab, "error forwarding-dropped south-2");
      assert.match(cause, /^another firewall drops forwarded packets: .*inet/);
    }));

  test("measures clock skew, and fails on a warning only if asked", () =>
    whileBroken(lab, { fault: "clock", host: "south-2", seconds: 15 }, async () => {
      const { details, outcome } = await untilFinding(lab, "warning clock-skew south-2");
      assert.ok(Math.abs(Number(details?.seconds) - 15) <= 3, JSON.stringify(details));
      assert.equal(outcome.status, 0);
      assert.equal((await doctor(lab, "--fail-on=warning")).status, 1);
    }));

  test("blames only the agent that has another subnet", () =>
    whileBroken(lab, restartedWith(lab, "south-2", ["--subnet=10.6.0.0/16"]), async () => {
      const { fix } = await untilFinding(lab, "error subnet-mixed south-2");
      assert.match(fix, /--subnet=10\.4\.0\.0\/16/);
    }));

  test("reports a planner's problem once for all agents, unless it is ignored", async () => {
    const annotate = (value: string | null) =>
      lab.controlPlane.patchNode("north-2", {
        metadata: { annotations: { "kilo.squat.ai/force-endpoint": value } },
      });
    const fault = () => annotate("nonsense").then(() => () => annotate(null));
    await whileBroken(lab, fault, async () => {
      assert.match((await onlyFinding(lab, "warning annotation-invalid north-2")).cause, /"nonsense"/);
      const text = await kgctlOutput(lab, "doctor", "--fail-on=warning", "--ignore=annotation-invalid");
      assert.match(text, /^The mesh is healthy\. .* Ignored 1 finding\.\n/);
    });
  });

  test("does not pass while an agent cannot be reached", async () => {
    const host = lab.host("north-2");
    const fault = () => host.stopKg().then(() => async () => void (await host.startKg()));
    await whileBroken(lab, fault, async () => {
      const outcome = await doctor(lab);
      assert.deepEqual(headlines(outcome), ["warning agent-unreachable north-2"]);
      assert.deepEqual(
        outcome.unchecked.map(({ nodes }) => nodes),
        [["north-2"]],
      );
      assert.equal(outcome.status, 3);
    });
  });

  test("reports a node without an agent pod", async () => {
    const fault = async () => {
      await lab.controlPlane.api.expect(
        "DELETE",
        "/api/v1/namespaces/kube-system/pods/kilomesh-home-1?gracePeriodSeconds=0",
      );
      return () => lab.publishAgents();
    };
    await whileBroken(lab, fault, () => onlyFinding(lab, "error agent-missing home-1"));
  });

  test("does not expect an agent on a Windows node", async () => {
    const { api } = lab.controlPlane;
    const metadata = { name: "windows-1", labels: { "kubernetes.io/os": "windows" } };
    const fault = async () => {
      await api.expect("POST", "/api/v1/nodes", { apiVersion: "v1", kind: "Node", metadata });
      return async () => void (await api.expect("DELETE", "/api/v1/nodes/windows-1"));
    };
    await whileBroken(lab, fault, async () => assert.deepEqual(headlines(await doctor(lab)), []));
  });

  test("does not pass if it cannot find the agents", async () => {
    const { status, result, findings, unchecked } = await doctor(lab, "--namespace=other");
    assert.deepEqual([status, result, findings], [3, "incomplete", []]);
    assert.match(unchecked[0]?.reason ?? "", /no DaemonSet other\/kilomesh/);
  });

  test("reports a location whose network drops pod addresses", () =>
    whileBroken(
      lab,
      withRule(lab, "north-2", "prerouting", "ip saddr 10.244.0.0/16 drop; ip daddr 10.244.0.0/16 drop"),
      () => untilFinding(lab, "error pod-traffic-dropped north-1 north-2"),
    ));

  test("rejects an unknown code", async () => {
    const { status, stderr } = await kgctl(lab, "doctor", "--ignore=clock");
    assert.equal(status, 2);
    assert.match(stderr, /no finding has this code \(clock\)/);
  });
});
