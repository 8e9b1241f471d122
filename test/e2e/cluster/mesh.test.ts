/** The mesh in a real cluster: what happens to it in its life, with traffic running. The tests build on each other. */
import assert from "node:assert/strict";
import { after, before, describe, it } from "node:test";
import { isDeepStrictEqual } from "node:util";
import type { Lab, LabHost } from "../../../src/lab/index.ts";
import { leakFilter } from "../../../src/lab/probes/capture.ts";
import { AGENTS, IN_NAMESPACE, install, installLastVersion, test, uninstall, upgrade } from "./chart.ts";
import { RealCluster, until } from "./cluster.ts";
import { type Figures, keepFigure } from "./figures.ts";
import { startLab, stopLab } from "./lab.ts";
import { connectLaptop, peer } from "./laptop.ts";
import { BUSYBOX } from "./node-files.ts";
import { answersTo, pings, removeProbes } from "./pods.ts";
import { readAudits, refused } from "./rights.ts";
import { CLUSTER } from "./scenario.ts";
import { ownAnnotations, putForeignFiles, readyNodes, traces } from "./traces.ts";
import { sumOf, Traffic } from "./traffic.ts";

describe("the mesh in a real cluster", () => {
  let lab: Lab;
  let cluster: RealCluster;
  let traffic: Traffic;
  /** What hosts were like before there was a mesh. */
  const untouched = new Map<LabHost, readonly string[]>();

  before(async () => {
    lab = await startLab(CLUSTER);
    const hosts = ["api", "north-1", "north-2", "home-1"].map((name) => lab.host(name));
    cluster = await RealCluster.start({ lab, hosts, podRange: "10.244.0.0/16", iptables: ["north-2"] });
  });
  after(() => stopLab(lab));

  it("nodes become ready because of our CNI file", async () => {
    for (const host of cluster.hosts) {
      await putForeignFiles(host);
      untouched.set(host, await traces(host));
    }
    assert.deepEqual(await readyNodes(cluster), []);
    await installLastVersion(cluster);
    await until(
      "all nodes are ready",
      async () => (await readyNodes(cluster)).length === cluster.hosts.length,
    );
  });

  it("pods of all places reach each other", async () => {
    traffic = await Traffic.start(cluster);
    await allPodsConnect();
  });

  it("upgrading chart and image from the last release loses no packet", async () => {
    await losesNothing("lostInUpgrade", () => upgrade(cluster));
    assert.deepEqual([await imageTags("agent"), await imageTags("tunnel")], [["test"], ["released"]]);
  });

  it("the CNI plugins that were installed run without any library of the host", async () => {
    const script = `cd "$(mktemp -d)" && trap 'rm -rf "$PWD"' EXIT && cp /opt/cni/bin/* . && for plugin in bridge host-local loopback portmap; do
      CNI_COMMAND=VERSION chroot . /$plugin </dev/null || exit; done`;
    const answers = await lab.host("north-1").run(["sh", "-c", script]);
    assert.equal(answers.match(/"cniVersion"/g)?.length, 4);
  });

  it("pods reach services and the API server by their service addresses", async () => {
    const nodes = traffic.probes.map(({ node }) => node).sort();
    const url = await serviceUrl();
    for (const from of traffic.probes) {
      await until(`${from.node} gets answers from pods of all places`, async () =>
        isDeepStrictEqual(await answersTo(from, url), nodes),
      );
      // The API server's own words to those who come without TLS.
      assert.deepEqual(await answersTo(from, "http://10.96.0.1:443/"), [
        "Client sent an HTTP request to an HTTPS server.",
      ]);
    }
  });

  it("people reach pods of every place by exec and logs, and the chart's own test every agent", async () => {
    // Says that it is behind NAT: others take the endpoint at which they hear it then, and its internal IP, where the API server calls kubelets, is
    // free to go through the tunnel.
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

  // Only now: without its keepalive, the node behind NAT would not reconnect to a restarted peer until it had something to send.
  it("the tunnel pods get the new image when asked", async () => {
    await upgrade(cluster, "tunnel.updateStrategy=RollingUpdate");
    assert.deepEqual(await imageTags("tunnel"), ["test"]);
    await allPodsConnect();
  });

  it("a laptop reaches pods and services of all places", async () => {
    // One of the nodes takes its requests for services, and spreads them.
    await cluster.kubectl(["annotate", "node", "api", "kilo.squat.ai/allowed-location-ips=10.96.0.0/12"]);
    const laptop = lab.host("laptop");
    await connectLaptop(cluster, laptop, "10.5.0.1");
    for (const { node, address } of traffic.probes)
      await until(`the laptop reaches ${node}`, () => pings(laptop, address));
    const nodes = traffic.probes.map(({ node }) => node).sort();
    assert.deepEqual(await answersTo(laptop, await serviceUrl()), nodes);
    await cluster.kubectl(["annotate", "node", "api", "kilo.squat.ai/allowed-location-ips-"]);
  });

  it("a Peer that is written badly is told of by an Event", () => tellsOfBadPeer("10.9.0.7/24"));

  it("a new agent on every node loses no packet", () =>
    losesNothing("lostInRollingUpdate", async () => {
      await cluster.kubectl([...IN_NAMESPACE, "rollout", "restart", AGENTS]);
      await cluster.kubectl([...IN_NAMESPACE, "rollout", "status", AGENTS, "--timeout=5m"]);
    }));

  it("draining a leader's node loses no packet of pods that stay", async () => {
    const { leader } = await northOf();
    const guest = { name: "guest", image: BUSYBOX, imagePullPolicy: "Never" };
    const spec = { nodeName: leader, terminationGracePeriodSeconds: 1, containers: [guest] };
    await cluster.apply({
      apiVersion: "v1",
      kind: "Pod",
      metadata: { name: "guest", namespace: "default" },
      spec,
    });
    await cluster.kubectl(["wait", "pod/guest", "--for=condition=Ready", "--timeout=60s"]);
    await losesNothing("lostInDrain", async () => {
      await cluster.kubectl(["drain", leader, "--ignore-daemonsets", "--force", "--timeout=60s"]);
      assert.equal(await cluster.kubectl(["get", "pod", "guest", "--ignore-not-found"]), "");
    });
    await cluster.kubectl(["uncordon", leader]);
  });

  it("deleting the agents and installing them again loses no packet", () =>
    losesNothing("lostInReinstallation", async () => {
      await cluster.kubectl([...IN_NAMESPACE, "delete", AGENTS, "--cascade=foreground", "--wait"]);
      await install(cluster);
    }));

  it("the new agents go on with the Events of those before", async () => {
    await tellsOfBadPeer("10.9.0.8/24");
    assert.equal((await eventsOfBadPeer()).split("\n").length, 1);
    await cluster.kubectl(["delete", "peers.kilo.squat.ai", "bad"]);
  });

  it("a replaced tunnel process costs its own node some seconds, and nothing leaves in clear", async () => {
    const capture = await lab.capture("internet", leakFilter(["10.4.0.0/16"], [6443]));
    const lost = await traffic.lostDuring(async () => {
      await cluster.kubectl([
        ...IN_NAMESPACE,
        "delete",
        "pod",
        ...TUNNELS,
        "--field-selector=spec.nodeName=home-1",
      ]);
      await until("it is reached again", () => pings(traffic.on("north-1"), traffic.on("home-1").address));
    });
    const elsewhere = lost.filter(({ from, to }) => from !== "home-1" && to !== "home-1");
    const silence = Math.max(0, ...lost.map(({ longestGap }) => longestGap)) / 1000;
    const inClear = await capture.stop();
    keepFigure("tunnelSilence", silence);
    keepFigure("lostElsewhere", sumOf(elsewhere));
    keepFigure("packetsInClear", inClear.length);
    // Promised are 7 s, which `make prove WHAT=cluster` judges; a handshake that is lost on the way takes 5 s more.
    assert.ok(silence < 15, `silent for ${silence} s`);
    assert.deepEqual([elsewhere, inClear], [[], []]);
  });

  it("the other node of a place is reached again when its leader's machine dies", async () => {
    const { leader, other } = await northOf();
    const [from, to] = [traffic.on("home-1"), traffic.on(other).address];
    const stream = await lab.stream(from, to);
    const elsewhere = await lab.stream(from, traffic.on("api").address);
    await cluster.kill(lab.host(leader));
    await until("it is silent", async () => !(await pings(from, to)));
    await until("it answers again", () => pings(from, to));
    const silence = (await stream.stop()).longestGap / 1000;
    keepFigure("leaderSilence", silence);
    assert.ok(silence < KILO_FAILOVER, `silent for ${silence} s`);
    assert.equal((await elsewhere.stop()).lost, 0, "its death is felt elsewhere");

    const meanwhile = await lab.stream(from, traffic.on("api").address);
    await cluster.boot(lab.host(leader));
    assert.equal((await meanwhile.stop()).lost, 0, "its return is felt elsewhere");
    await traffic.renew();
    for (const probe of traffic.probes)
      await until(`${probe.node} reaches it`, () => pings(probe, traffic.on(leader).address));
  });

  it("removing the chart leaves nothing behind, and foreign CNI files as they were", async () => {
    await removeProbes(cluster);
    await uninstall(cluster);
    const changed: string[] = [];
    for (const [host, before] of untouched) {
      const now = await traces(host);
      changed.push(...now.filter((line) => !before.includes(line)).map((line) => `${host.name} has ${line}`));
      changed.push(
        ...before.filter((line) => !now.includes(line)).map((line) => `${host.name} lacks ${line}`),
      );
    }
    changed.push(...(await ownAnnotations(cluster)));
    keepFigure("tracesLeft", changed.length);
    assert.deepEqual(changed, []);
  });

  it("the API server denied no request of the chart's service accounts", () => {
    const events = readAudits([lab.state.part("cluster-api").path]);
    assert.ok(events.length > 0);
    assert.deepEqual(refused(events), []);
  });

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

  async function tellsOfBadPeer(prefix: string): Promise<void> {
    const publicKey = Buffer.alloc(32, 101).toString("base64");
    await cluster.apply(peer("bad", { publicKey, allowedIPs: [prefix] }));
    await until("an Event tells of it", async () => (await eventsOfBadPeer()).includes(prefix));
  }

  /** Their messages, one a line. */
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

  async function losesNothing(figure: keyof Figures, happening: () => Promise<void>): Promise<void> {
    const lost = await traffic.lostDuring(happening);
    keepFigure(figure, sumOf(lost));
    assert.deepEqual(lost, []);
  }

  /** Who leads the place with two nodes: the one that others call. */
  async function northOf(): Promise<{ readonly leader: string; readonly other: string }> {
    const endpoints = await lab.host("home-1").run(["wg", "show", "kilo0", "endpoints"]);
    const isFirst = endpoints.includes("203.0.113.11");
    return isFirst ? { leader: "north-1", other: "north-2" } : { leader: "north-2", other: "north-1" };
  }

  async function serviceUrl(): Promise<string> {
    const address = await cluster.kubectl(["get", "service", "probe", "-o", "jsonpath={.spec.clusterIP}"]);
    return `http://${address}/`;
  }
});

/** Seconds that Kilo takes at the most: 60 until the node counts as dead, and 30 until all have looked. */
const KILO_FAILOVER = 90;

/** For kubectl. */
const TUNNELS = ["--selector=app.kubernetes.io/component=tunnel", "--wait"];
