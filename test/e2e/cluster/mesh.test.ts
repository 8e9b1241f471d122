/** The mesh in a real cluster, from installation to removal, under traffic. The tests run in order. */
import assert from "node:assert/strict";
import { after, before, describe, it } from "node:test";
import { isDeepStrictEqual } from "node:util";
import { type Access, STATUS_ACCESS } from "../../../src/api/index.ts";
import { roleAndBinding } from "../../../src/lab/control-plane/rbac.ts";
import { type Lab, type LabHost, waitUntilSettled } from "../../../src/lab/index.ts";
import { leakFilter } from "../../../src/lab/probes/capture.ts";
import type { ClusterStatus } from "../../../src/status/cluster/index.ts";
import { KGCTL } from "../kgctl/support.ts";
import { AGENTS, IN_NAMESPACE, install, installLastVersion, test, uninstall, upgrade } from "./chart.ts";
import { RealCluster, until } from "./cluster.ts";
import { type Figures, recordFigure } from "./figures.ts";
import { ownAnnotations, putForeignFiles, readyNodes, snapshotHost } from "./host-state.ts";
import { kubeconfigOf } from "./kubeconfig.ts";
import { startLab, stopLab } from "./lab.ts";
import { connectLaptop, peer } from "./laptop.ts";
import { BUSYBOX } from "./node-files.ts";
import { pings, removeProbes, responsesFrom } from "./pods.ts";
import { deniedRequests, readAudits } from "./rbac.ts";
import { CLUSTER } from "./scenario.ts";
import { Traffic, totalLost } from "./traffic.ts";

describe("the mesh in a real cluster", () => {
  let lab: Lab;
  let cluster: RealCluster;
  let traffic: Traffic;
  /** The state of each host before the chart is installed. */
  const baseline = new Map<LabHost, readonly string[]>();

  before(async () => {
    lab = await startLab(CLUSTER);
    const hosts = ["api", "north-1", "north-2", "home-1"].map((name) => lab.host(name));
    cluster = await RealCluster.start({ lab, hosts, podRange: "10.244.0.0/16", iptables: ["north-2"] });
  });
  after(() => stopLab(lab));

  it("nodes become ready once the chart installs the CNI configuration", async () => {
    for (const host of cluster.hosts) {
      await putForeignFiles(host);
      baseline.set(host, await snapshotHost(host));
    }
    assert.deepEqual(await readyNodes(cluster), []);
    await installLastVersion(cluster);
    await until(
      "all nodes are ready",
      async () => (await readyNodes(cluster)).length === cluster.hosts.length,
    );
  });

  it("pods in all locations reach each other", async () => {
    traffic = await Traffic.start(cluster);
    await allPodsConnect();
  });

  it("upgrading chart and image from the last release loses no packet", async () => {
    await assertNoLoss("lostInUpgrade", () => upgrade(cluster));
    assert.deepEqual([await imageTags("agent"), await imageTags("tunnel")], [["test"], ["released"]]);
  });

  it("the installed CNI plugins run without the host's libraries", async () => {
    const script = `cd "$(mktemp -d)" && trap 'rm -rf "$PWD"' EXIT && cp /opt/cni/bin/* . && for plugin in bandwidth bridge host-local loopback portmap; do
      CNI_COMMAND=VERSION chroot . /$plugin </dev/null || exit; done`;
    const answers = await lab.host("north-1").run(["sh", "-c", script]);
    assert.equal(answers.match(/"cniVersion"/g)?.length, 5);
  });

  it("pods reach services and the API server by their service addresses", async () => {
    const nodes = traffic.probes.map(({ node }) => node).sort();
    const url = await serviceUrl();
    for (const from of traffic.probes) {
      await until(`${from.node} gets responses from pods in all locations`, async () =>
        isDeepStrictEqual(await responsesFrom(from, url), nodes),
      );
      // The API server sends this response to plain HTTP requests.
      assert.deepEqual(await responsesFrom(from, "http://10.96.0.1:443/"), [
        "Client sent an HTTP request to an HTTPS server.",
      ]);
    }
  });

  it("kubectl exec and logs work in every location, and helm test passes", async () => {
    // The keepalive marks the node as behind NAT. Other nodes then use its discovered endpoint, so its
    // internal IP, at which the API server reaches the kubelet, can be routed through the tunnel.
    await cluster.kubectl(["annotate", "node", "home-1", "kilo.squat.ai/persistent-keepalive=10"]);
    await until("the API server reaches the kubelet at home", async () => {
      const log = "/api/v1/nodes/home-1/proxy/healthz";
      return (await cluster.kubernetes.send("GET", log)).status === 200;
    });
    for (const { name, node } of traffic.probes) {
      assert.equal((await cluster.kubectl(["exec", name, "--", "cat", "/www/index.html"])).trim(), node);
      await cluster.kubectl(["logs", name]);
    }
    await test(cluster);
  });

  // This needs the keepalive set above. Without it, the node behind NAT would not reconnect to a restarted
  // peer until it had something to send.
  it("the tunnel pods are upgraded when their update strategy is RollingUpdate", async () => {
    await upgrade(cluster, "tunnel.updateStrategy=RollingUpdate");
    assert.deepEqual(await imageTags("tunnel"), ["test"]);
    await allPodsConnect();
  });

  it("kgctl status shows tunnels with handshakes and traffic", async (context) => {
    // The way to the kubelet at home leads through the tunnel, whose pods have just restarted.
    await until(
      "all agents answer",
      async () => (await kgctlStatus()).summary.agents.ready === 4,
      30_000,
    ).finally(async () => context.diagnostic(await cluster.run(KGCTL, ["status"])));
    const { tunnels = [] } = await kgctlStatus();
    assert.equal(tunnels.length, 3);
    for (const { state, handshakeAgeSeconds, traffic } of tunnels.flatMap(({ ends }) => ends))
      assert.ok(state === "active" && handshakeAgeSeconds !== undefined && traffic?.receivedBytes);
  });

  it("kgctl doctor finds nothing", async (context) => {
    const admin = lab.state.write("doctor.conf", kubeconfigOf(cluster.kubernetes, "admin"));
    const { status, stdout, stderr } = await cluster.controlPlane.execute([
      KGCTL,
      "doctor",
      "--fail-on=warning",
      `--kubeconfig=${admin}`,
    ]);
    context.diagnostic(stdout);
    assert.equal(status, 0, stdout + stderr);
  });

  it("kgctl status shows the agents as unknown to a user who may not forward ports", async () => {
    const config = JSON.parse(kubeconfigOf(cluster.kubernetes, "admin"));
    config.users[0].user = { token: (await cluster.kubectl(["create", "token", "default"])).trim() };
    const viewer = `--kubeconfig=${lab.state.write("viewer.conf", JSON.stringify(config))}`;
    const asViewer = async (): Promise<ClusterStatus> =>
      JSON.parse(await cluster.controlPlane.run([KGCTL, "status", "--output=json", viewer]));
    const grant = async (access: readonly Access[]) => {
      for (const { path, object } of access.flatMap((each) =>
        roleAndBinding("system:serviceaccounts:default", each),
      ))
        await cluster.kubernetes.expect("POST", path, object);
    };
    const seen = (expected: string) =>
      until(
        `all agents are ${expected}`,
        async () => {
          const { nodes } = await asViewer().catch(() => ({ nodes: [] }));
          const states = nodes.map(({ agent }) => (agent.state === "unknown" ? agent.message : agent.state));
          return states.length === 4 && states.every((state) => state.includes(expected));
        },
        30_000,
      );
    await grant(
      STATUS_ACCESS.map(({ name, rules, ...scope }) => ({
        ...scope,
        name: `${name}-limited`,
        rules: rules.filter(({ resources }) => !resources.includes("pods/portforward")),
      })),
    );
    await seen("pods/portforward");
    const { summary } = await asViewer();
    assert.deepEqual([summary.agents.unknown, summary.tunnels.unknown], [4, 3]);
    await grant(STATUS_ACCESS);
    await seen("ready");
  });

  it("a laptop reaches pods and services in all locations", async () => {
    // Route the service range to one node, whose kube-proxy balances the laptop's requests.
    await cluster.kubectl(["annotate", "node", "api", "kilo.squat.ai/allowed-location-ips=10.96.0.0/12"]);
    const laptop = lab.host("laptop");
    await connectLaptop(cluster, laptop, "10.5.0.1");
    for (const { node, address } of traffic.probes)
      await until(`the laptop reaches ${node}`, () => pings(laptop, address));
    const nodes = traffic.probes.map(({ node }) => node).sort();
    assert.deepEqual(await responsesFrom(laptop, await serviceUrl()), nodes);
    await cluster.kubectl(["annotate", "node", "api", "kilo.squat.ai/allowed-location-ips-"]);
  });

  it("a misconfigured Peer is reported in an Event", () => assertBadPeerReported("10.9.0.7/24"));

  it("a rolling restart of the agents loses no packet", async () => {
    // The standby may have taken over while the leader's tunnel pod was replaced.
    await settle();
    await assertNoLoss("lostInRollingUpdate", async () => {
      await cluster.kubectl([...IN_NAMESPACE, "rollout", "restart", AGENTS]);
      await cluster.kubectl([...IN_NAMESPACE, "rollout", "status", AGENTS, "--timeout=5m"]);
    });
  });

  it("draining a leader's node hands its location over, and barely interrupts the remaining pods", async () => {
    const { leader } = await northRoles();
    const guest = { name: "guest", image: BUSYBOX, imagePullPolicy: "Never" };
    const spec = { nodeName: leader, terminationGracePeriodSeconds: 1, containers: [guest] };
    await cluster.apply({
      apiVersion: "v1",
      kind: "Pod",
      metadata: { name: "guest", namespace: "default" },
      spec,
    });
    await cluster.kubectl(["wait", "pod/guest", "--for=condition=Ready", "--timeout=60s"]);
    const lost = await traffic.lostDuring(async () => {
      await cluster.kubectl(["drain", leader, "--ignore-daemonsets", "--force", "--timeout=60s"]);
      assert.equal(await cluster.kubectl(["get", "pod", "guest", "--ignore-not-found"]), "");
      await until("the standby leads", async () => (await northRoles()).leader !== leader);
    });
    recordFigure("lostInDrain", totalLost(lost));
    // The nodes switch within milliseconds of each other, and drop what arrives in between.
    assert.deepEqual(
      lost.filter(({ longestGap }) => longestGap > 3000),
      [],
    );
    await cluster.kubectl(["uncordon", leader]);
    await settle();
  });

  it("deleting the agents and installing them again loses no packet", () =>
    assertNoLoss("lostInReinstallation", async () => {
      await cluster.kubectl([...IN_NAMESPACE, "delete", AGENTS, "--cascade=foreground", "--wait"]);
      await install(cluster);
    }));

  it("the new agents update the existing Event instead of creating another", async () => {
    await assertBadPeerReported("10.9.0.8/24");
    assert.equal((await eventsOfBadPeer()).split("\n").length, 1);
    await cluster.kubectl(["delete", "peers.kilo.squat.ai", "bad"]);
  });

  it("replacing a tunnel pod briefly interrupts only its own node, and leaks no unencrypted packet", async () => {
    const capture = await lab.capture("internet", leakFilter(["10.4.0.0/16"], [6443]));
    const lost = await traffic.lostDuring(async () => {
      await cluster.kubectl([
        ...IN_NAMESPACE,
        "delete",
        "pod",
        ...TUNNELS,
        "--field-selector=spec.nodeName=home-1",
      ]);
      await until("home-1 is reachable again", () =>
        pings(traffic.on("north-1"), traffic.on("home-1").address),
      );
    });
    const elsewhere = lost.filter(({ from, to }) => from !== "home-1" && to !== "home-1");
    const outage = Math.max(0, ...lost.map(({ longestGap }) => longestGap)) / 1000;
    const leaks = await capture.stop();
    recordFigure("tunnelSilence", outage);
    recordFigure("lostElsewhere", totalLost(elsewhere));
    recordFigure("packetsInClear", leaks.length);
    // The benchmark checks the target of 7 s. Here there is room for a lost handshake, which adds 5 s.
    assert.ok(outage < 15, `outage of ${outage} s`);
    assert.deepEqual([elsewhere, leaks], [[], []]);
  });

  it("a follower becomes reachable again after its leader loses power", async (t) => {
    const { leader, other } = await northRoles();
    const [from, to] = [traffic.on("home-1"), traffic.on(other).address];
    const stream = await lab.stream(from, to);
    const elsewhere = await lab.stream(from, traffic.on("api").address);
    await cluster.kill(lab.host(leader));
    await until("the follower is reachable again", () => pings(from, to));
    const outage = (await stream.stop()).longestGap / 1000;
    t.diagnostic(`outage of ${outage} s`);
    assert.ok(outage < MISSED_CHECK_IN, `outage of ${outage} s`);
    assert.equal((await elsewhere.stop()).lost, 0, "the leader's failure affected another location");

    const meanwhile = await lab.stream(from, traffic.on("api").address);
    await cluster.boot(lab.host(leader));
    assert.equal((await meanwhile.stop()).lost, 0, "the leader's return affected another location");
    await traffic.refresh();
    for (const probe of traffic.probes)
      await until(`${probe.node} reaches the rebooted node`, () => pings(probe, traffic.on(leader).address));
  });

  it("uninstalling the chart leaves nothing behind and keeps foreign CNI files", async () => {
    await removeProbes(cluster);
    await uninstall(cluster);
    const changed: string[] = [];
    for (const [host, before] of baseline) {
      const now = await snapshotHost(host);
      changed.push(...now.filter((line) => !before.includes(line)).map((line) => `${host.name} has ${line}`));
      changed.push(
        ...before.filter((line) => !now.includes(line)).map((line) => `${host.name} lacks ${line}`),
      );
    }
    changed.push(...(await ownAnnotations(cluster)));
    recordFigure("tracesLeft", changed.length);
    assert.deepEqual(changed, []);
  });

  it("the API server denied no request of the chart's service accounts", () => {
    const events = readAudits([lab.state.subfolder("cluster-api").path]);
    assert.ok(events.length > 0);
    assert.deepEqual(deniedRequests(events), []);
  });

  async function kgctlStatus(): Promise<ClusterStatus> {
    return JSON.parse(await cluster.run(KGCTL, ["status", "--output=json"]));
  }

  async function allPodsConnect() {
    for (const from of traffic.probes) {
      for (const to of traffic.probes)
        await until(`${from.node} reaches ${to.node}`, () => pings(from, to.address));
    }
  }

  async function imageTags(component: string) {
    const flags = [
      `--selector=app.kubernetes.io/component=${component}`,
      "--output=jsonpath={.items[*].spec.containers[0].image}",
    ];
    const images = await cluster.kubectl([...IN_NAMESPACE, "get", "pods", ...flags]);
    return [...new Set(images.match(/(?<=:)\w+/g))];
  }

  async function assertBadPeerReported(prefix: string): Promise<void> {
    const publicKey = Buffer.alloc(32, 101).toString("base64");
    await cluster.apply(peer("bad", { publicKey, allowedIPs: [prefix] }));
    await until("an Event reports the prefix", async () => (await eventsOfBadPeer()).includes(prefix));
  }

  /** Returns one message per line. */
  async function eventsOfBadPeer(): Promise<string> {
    const output = 'jsonpath={range .items[*]}{.message}{"\\n"}{end}';
    const events = await cluster.kubectl([
      "get",
      "events",
      "--field-selector=involvedObject.name=bad",
      "-o",
      output,
    ]);
    return events.trim();
  }

  async function assertNoLoss(figure: keyof Figures, change: () => Promise<void>): Promise<void> {
    const lost = await traffic.lostDuring(change);
    recordFigure(figure, totalLost(lost));
    assert.deepEqual(lost, []);
  }

  /** Finds the leader of "north" from the endpoint that a node in another location uses. */
  async function northRoles(): Promise<{ readonly leader: string; readonly other: string }> {
    const peers = await lab.host("home-1").run(["wg", "show", "kilo0", "dump"]);
    // Only the leader's peer has pod CIDRs.
    const isFirst = /\t203\.0\.113\.11:\d+\t\S*\/24\b/.test(peers);
    return isFirst ? { leader: "north-1", other: "north-2" } : { leader: "north-2", other: "north-1" };
  }

  /** A handover can lose packets, so it must not fall into a test that allows no loss. */
  function settle(): Promise<void> {
    return waitUntilSettled(cluster.hosts, { leaders: ["north-1"], paths: [], timeout: 180_000 });
  }

  async function serviceUrl(): Promise<string> {
    const address = await cluster.kubectl(["get", "service", "probe", "-o", "jsonpath={.spec.clusterIP}"]);
    return `http://${address}/`;
  }
});

/** Seconds. Without failover, a dead leader is replaced no sooner: it is stale 60 s after a check-in, one every 30 s. */
const MISSED_CHECK_IN = 30;

/** kubectl flags. */
const TUNNELS = ["--selector=app.kubernetes.io/component=tunnel", "--wait"];
