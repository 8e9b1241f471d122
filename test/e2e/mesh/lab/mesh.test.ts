import assert from "node:assert/strict";
import { after, before, describe, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import {
  allPairs,
  applyFault,
  crossPairs,
  describeFailures,
  fingerprint,
  Lab,
  type PathEnd,
  waitForPaths,
  waitUntilConverged,
} from "../../../../src/lab/index.ts";
import { THREE_SITES, threeSitesPlans } from "./stub-agent.ts";
import { stubAgentOptions } from "./support.ts";

const MESH_PREFIXES = ["10.244.0.0/16", "10.4.0.0/16"];

describe("a lab with three sites and stub agents", () => {
  let lab: Lab;
  let pods: PathEnd[];

  before(async () => {
    lab = await Lab.start(THREE_SITES, await stubAgentOptions(threeSitesPlans()));
    await lab.startKg([]);
    pods = await lab.addPodOnEveryNode();
  });

  after(() => lab?.stop());

  test("every pod reaches every pod and every node's internal address", async () => {
    const nodes = await Promise.all(lab.nodes.map((node) => lab.hostPathEnd(node)));
    const paths = [...allPairs(pods), ...crossPairs(pods, nodes)];
    const checked = await waitForPaths(paths, { deadline: 60_000 });
    assert.equal(describeFailures(checked), "");
    assert.equal(checked.length, 15);
  });

  test("pods get their MTU and address range from the CNI configuration", () => {
    assert.deepEqual(
      pods.map((pod) => [pod.address, pod.mtu]),
      [
        ["10.244.1.2", 1420],
        ["10.244.2.2", 1420],
        ["10.244.3.2", 1420],
      ],
    );
  });

  test("a packet that is too long for the pod's link is refused, not fragmented", async () => {
    const [from, to] = pods;
    assert.ok(from !== undefined && to !== undefined);
    const result = await from.prober.pings(to.address, 1421, 300);
    assert.equal(result.ok, false);
    assert.match(result.reason ?? "", /too long/);
  });

  test("a stream loses nothing on a healthy mesh, and measures an outage", async () => {
    const [pod] = lab.host("n1").pods;
    assert.ok(pod !== undefined);
    const quiet = await lab.stream(pod, "10.244.2.2");
    await sleep(1000);
    const undisturbed = await quiet.stop();
    assert.equal(undisturbed.lost, 0);
    assert.ok(undisturbed.sent >= 30, `only ${undisturbed.sent} pings`);

    const stream = await lab.stream(pod, "10.244.2.2");
    const since = Date.now();
    const heal = await applyFault(lab, { fault: "drop", from: "n1", protocol: "udp" });
    await sleep(500);
    await heal();
    const lasted = Date.now() - since;
    await sleep(500);
    const disturbed = await stream.stop();
    assert.ok(
      disturbed.lost >= 20 && disturbed.lost <= lasted / 10 + 20,
      `lost ${disturbed.lost} in ${lasted} ms`,
    );
    assert.ok(
      disturbed.longestGap >= 400 && disturbed.longestGap < lasted + 1000,
      `gap ${disturbed.longestGap}`,
    );
  });

  test("a disconnected host is unreachable until it is reconnected", async () => {
    const [from, to] = pods;
    assert.ok(from !== undefined && to !== undefined);
    const heal = await applyFault(lab, { fault: "cut", host: "s1" });
    assert.equal((await from.prober.pings(to.address, 1420, 500)).ok, false);
    await heal();
    const [checked] = await waitForPaths([{ from, to }], { deadline: 60_000 });
    assert.equal(checked?.result.ok, true);
  });

  test("no mesh address is visible between sites, and the capture detects a deliberate leak", async () => {
    const capture = await lab.captureLeaks(MESH_PREFIXES);
    await waitForPaths(allPairs(pods), { deadline: 60_000 });
    assert.deepEqual(capture.packets(), []);
    await lab
      .host("n1")
      .run(["ip", "route", "add", "10.244.99.0/24", "via", "192.0.2.1", "dev", "eth0", "onlink"]);
    await lab.host("n1").execute(["ping", "-c", "1", "-W", "0.2", "10.244.99.1"]);
    const leaks = await capture.stop();
    assert.match(leaks.join("\n"), /203\.0\.113\.11 > 10\.244\.99\.1/);
  });

  test("a node behind NAT appears at its router's address, with its port preserved", async () => {
    const endpoints = await lab.host("n1").run(["wg", "show", "kilo0", "endpoints"]);
    assert.match(endpoints, /198\.51\.100\.7:51820/);
  });

  test("hosts do not see each other's files, processes or names", async () => {
    const seen = await lab
      .host("n1")
      .run(["sh", "-c", "hostname; ls /run/wireguard; ls /etc/cni/net.d; ls -d /etc/kubernetes"]);
    assert.equal(seen, "n1\nkilo0.sock\n10-kilo.conflist\n/etc/kubernetes\n");
    assert.equal(lab.host("n1").processes("wireguard-go").length, 1);
  });

  test("a host's fingerprint is stable until its configuration changes", async () => {
    await waitUntilConverged(lab.nodes, { quiet: 400 });
    const n1 = lab.host("n1");
    const before = await fingerprint(n1);
    for (let attempt = 0; attempt < 10; attempt += 1) assert.equal(await fingerprint(n1), before);
    await n1.run(["ip", "route", "add", "10.99.0.0/24", "dev", "kilo0"]);
    assert.notEqual(await fingerprint(n1), before);
  });

  test("wireguard-go is killed on one host only", async () => {
    assert.equal(lab.host("s1").signalProcesses("wireguard-go", "SIGKILL"), 1);
    // The process may block for a while on removing its link.
    for (
      const deadline = Date.now() + 15_000;
      lab.host("s1").processes("wireguard-go").length > 0;
      await sleep(50)
    )
      assert.ok(Date.now() < deadline, "wireguard-go is still running");
    assert.equal(lab.host("n1").processes("wireguard-go").length, 1);
    await lab.host("s1").restartKg();
    // Skip h1. It is behind NAT and keeps its old session for 15 s, which the stub agent does not shorten.
    const checked = await waitForPaths(allPairs(pods.slice(0, 2)), { deadline: 60_000 });
    assert.equal(describeFailures(checked), "");
  });

  test("a rebooted host keeps its disk and restarts its agent and pods", async () => {
    const h1 = lab.host("h1");
    await h1.run(["sh", "-c", "echo kept >/var/lib/kilo/mark; echo gone >/run/mark"]);
    await h1.reboot();
    assert.equal(
      await h1
        .run(["sh", "-c", "cat /var/lib/kilo/mark; ls /run"])
        .then((text) => /kept/.test(text) && !/mark/.test(text)),
      true,
    );
    const ends = lab.nodes.flatMap((node) => node.pods);
    const checked = await waitForPaths(allPairs(ends), { deadline: 60_000 });
    assert.equal(describeFailures(checked), "");
  });

  test("removing a pod releases its address", async () => {
    const n1 = lab.host("n1");
    const extra = await n1.addPod("extra");
    assert.match(extra.address, /^10\.244\.1\.\d+$/);
    const leases = "/var/lib/cni/networks/kilo";
    assert.ok((await n1.run(["ls", leases])).includes(extra.address));
    await n1.removePod("extra");
    assert.ok(!(await n1.run(["ls", leases])).includes(extra.address));
  });
});
