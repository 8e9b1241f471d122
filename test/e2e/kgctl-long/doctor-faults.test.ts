/** The faults that take too long for ../kgctl/doctor.test.ts. */
import assert from "node:assert/strict";
import { cp, mkdir, readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { after, before, describe, test } from "node:test";
import { applyFault, DEMO, type Lab } from "../../../src/lab/index.ts";
import {
  onlyFinding,
  restartedWith,
  untilCause,
  untilFinding,
  untilHealthy,
  whileBroken,
  withRule,
} from "../kgctl/doctor-support.ts";
import { KEEP_PATHS, startMesh } from "../kgctl/support.ts";

const PEERS = "/apis/kilo.squat.ai/v1alpha1/peers";

describe("kgctl doctor", () => {
  let lab: Lab;
  before(async () => {
    ({ lab } = await startMesh(DEMO, KEEP_PATHS));
    await untilHealthy(lab);
  });
  after(() => lab?.stop());

  const annotate = (node: string, name: string, value: string | null) =>
    lab.controlPlane.patchNode(node, { metadata: { annotations: { [`kilo.squat.ai/${name}`]: value } } });

  test("finds the blocked direction of a tunnel that never had a handshake", async () => {
    const fault = async () => {
      const heal = await applyFault(lab, {
        fault: "drop",
        from: "north-1",
        to: "south-1",
        protocol: "udp",
        both: false,
      });
      for (const host of ["north-1", "south-1"])
        await applyFault(lab, { fault: "delete-link", host, link: "kilo0" });
      return heal;
    };
    await whileBroken(lab, fault, async () => {
      const { details, fix } = await untilFinding(lab, "error no-handshake south-1");
      assert.deepEqual(details, { direction: "inbound", nodes: ["north-1"] });
      assert.match(fix, /inbound UDP port 51820 to 203\.0\.113\.21/);
    });
  });

  test("tells a firewall inside the tunnel from one outside", () =>
    whileBroken(lab, withRule(lab, "south-1", "input", 'iifname "kilo0" drop'), () =>
      onlyFinding(lab, "error tunnel-no-reply south-1"),
    ));

  test("finds dropped forwarded packets by probing, where the agent's analysis does not", () =>
    whileBroken(
      lab,
      withRule(lab, "north-1", "postrouting", 'oifname "kilo0" ip saddr 10.244.2.0/24 drop'),
      async () => {
        assert.match(
          (await onlyFinding(lab, "error forwarding-dropped north-1")).cause,
          /^packets from north-2 to /,
        );
      },
    ));

  test("reports disabled forwarding", async () => {
    const set = async (value: number) =>
      void (await lab.host("south-1").run(["sh", "-c", `echo ${value} > /proc/sys/net/ipv4/ip_forward`]));
    const fault = () => set(0).then(() => () => set(1));
    await whileBroken(lab, fault, () => untilFinding(lab, "error forwarding-disabled south-1"));
  });

  test("reports nodes of one location that cannot reach each other", () =>
    whileBroken(
      lab,
      withRule(
        lab,
        "north-2",
        "prerouting",
        'iifname != "lo" ether saddr != 0:0:0:0:0:0 ip daddr != 203.0.113.12 drop',
      ),
      async () => {
        const { details } = await onlyFinding(lab, "error neighbour-unreachable north-2");
        assert.deepEqual(details, { nodes: ["north-1"] });
      },
    ));

  test("finds nothing if a host firewall only drops plain pings", () =>
    whileBroken(
      lab,
      withRule(
        lab,
        "north-1",
        "prerouting",
        "ip saddr 10.1.0.0/24 ip daddr 10.1.0.0/24 ip protocol icmp drop",
      ),
      () => untilHealthy(lab),
    ));

  test("blames only the agent that has another granularity", () =>
    whileBroken(lab, restartedWith(lab, "south-1", ["--mesh-granularity=full"]), async () => {
      const { details } = await untilFinding(lab, "error granularity-mixed south-1");
      assert.deepEqual(details, { value: "full", majority: "location" });
    }));

  test("blames only the agent that has another topology label", () =>
    whileBroken(lab, restartedWith(lab, "north-2", ["--topology-label=example.com/site"]), () =>
      untilFinding(lab, "error topology-label-mixed north-2"),
    ));

  test("warns about an agent of another version", async () => {
    const folder = lab.file("other-version");
    await mkdir(join(folder, "bin"), { recursive: true });
    await Promise.all(["bin/kg", "dist"].map((path) => cp(path, join(folder, path), { recursive: true })));
    const { version } = JSON.parse(await readFile("package.json", "utf8"));
    const bundle = join(folder, "dist/kg-agent.cjs");
    await writeFile(bundle, (await readFile(bundle, "utf8")).replaceAll(`"${version}"`, '"99.0.0"'));
    await whileBroken(lab, restartedWith(lab, "south-2", [], [join(folder, "bin/kg")]), async () => {
      const { details } = await untilFinding(lab, "warning version-mixed south-2");
      assert.deepEqual(details, { value: "99.0.0", majority: version });
    });
  });

  test("warns about a node that checks in as Kilo's agent does", async () => {
    const host = lab.host("south-2");
    const fault = async () => {
      await host.stopKg();
      await lab.controlPlane.api.expect(
        "DELETE",
        "/api/v1/namespaces/kube-system/pods/kilomesh-south-2?gracePeriodSeconds=0",
      );
      await annotate(host.name, "last-seen", String(Math.floor(Date.now() / 1_000) + 1));
      return async () => void (await Promise.all([host.startKg(), lab.publishAgents()]));
    };
    await whileBroken(lab, fault, () => untilFinding(lab, "warning kilo-agent south-2"));
  });

  test("gives the reason why an agent is not ready", () =>
    whileBroken(lab, restartedWith(lab, "north-2", ["--hostname=unknown"]), () =>
      untilCause(lab, "error agent-unready north-2", /no Node object "unknown"/),
    ));

  test("blames a clock that is far behind, and not the node's old check-ins", () =>
    whileBroken(lab, { fault: "clock", host: "south-1", seconds: -600 }, async () => {
      assert.match((await untilFinding(lab, "error clock-skew south-1")).cause, /is (59\d|60\d) s behind/);
    }));

  test("blames a clock that is far ahead, and not the nodes that it takes for stale", () =>
    whileBroken(lab, { fault: "clock", host: "north-2", seconds: 600 }, () =>
      untilFinding(lab, "error clock-skew north-2"),
    ));

  test("warns about a node behind NAT without a keepalive", async () => {
    const fault = () =>
      annotate("home-1", "persistent-keepalive", "0").then(
        () => () => annotate("home-1", "persistent-keepalive", "10"),
      );
    await whileBroken(lab, fault, () => untilFinding(lab, "warning keepalive-missing home-1"));
  });

  test("warns about a Peer that has an endpoint and never answers", async () => {
    const spec = {
      publicKey: Buffer.alloc(32, 7).toString("base64"),
      allowedIPs: ["10.5.0.9/32"],
      endpoint: { dnsOrIP: { ip: "198.51.100.200" }, port: 51999 },
    };
    const fault = async () => {
      const peer = { apiVersion: "kilo.squat.ai/v1alpha1", kind: "Peer", metadata: { name: "server" }, spec };
      await lab.controlPlane.api.expect("POST", PEERS, peer);
      return async () => void (await lab.controlPlane.api.expect("DELETE", `${PEERS}/server`));
    };
    await whileBroken(lab, fault, async () => {
      assert.match(
        (await untilFinding(lab, "warning peer-no-handshake server")).fix,
        /UDP port 51999 to 198\.51\.100\.200/,
      );
    });
  });

  test("gives one finding for a dead leader, before and after the others exclude it", async () => {
    const host = lab.host("south-1");
    const fault = async () => {
      await host.stopKg();
      const heal = await applyFault(lab, { fault: "cut", host: host.name });
      return () => heal().then(async () => void (await host.startKg()));
    };
    await whileBroken(lab, fault, async () => {
      const headline = "error agent-unreachable south-1";
      assert.match(
        (await onlyFinding(lab, headline)).cause,
        /does not answer the probes of home-1, north-1 and south-2/,
      );
      for (let runs = 0; !(await untilFinding(lab, headline)).cause.includes("does not check in"); runs++)
        assert.ok(runs < 100, "the node never became stale");
    });
  });
});
