/** `kg clustermesh` as a process: its endpoints, leader election and recovery from a crash. */
import assert from "node:assert/strict";
import { type ChildProcess, spawn } from "node:child_process";
import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { afterEach, describe, it } from "node:test";
import { LEASE } from "../../../src/clustermesh/index.ts";
import { freePort, httpGet } from "../kube/real/local-http.ts";
import { type Hub, kubeconfigOf, startCluster, startHub, until } from "./clusters.ts";

describe("kg clustermesh", () => {
  const toClose: (() => unknown)[] = [];
  afterEach(async () => {
    for (const close of toClose.splice(0).reverse()) await close();
  });

  it("installs the CRD, serves health and metrics, and hands over to a standby replica on SIGTERM", async () => {
    const hub = await startHub("a", 1);
    const b = await startCluster("b", 2);
    toClose.push(
      () => hub.api.close(),
      () => b.api.close(),
    );
    const first = await start(hub);
    await until(
      "the Lease",
      () => holderOf(hub),
      (holder) => holder !== undefined,
    );
    const second = await start(hub);
    hub.putSecret(b);
    hub.putMesh("m", [{ cluster: hub }, { cluster: b }]);
    await until("Peers", b.peers, (peers) => peers.length === 2);
    await until(
      "readiness",
      () => second.output(),
      (text) => text.includes("starting"),
    );
    assert.equal(await httpGet(first.port, "/healthz"), "200 ok\n");
    assert.equal(await httpGet(first.port, "/readyz"), "200 ok\n");
    const metrics = await httpGet(first.port, "/metrics");
    assert.match(metrics, /^kilomesh_clustermesh_leading 1$/m);
    assert.match(metrics, /^kilomesh_clustermesh_peers_standing\{mesh="kilo\/m",source="a",target="b"\} 2$/m);
    assert.match(await httpGet(second.port, "/metrics"), /^kilomesh_clustermesh_leading 0$/m);

    const holder = holderOf(hub);
    const stoppedAt = Date.now();
    assert.equal(await first.stop("SIGTERM"), 0);
    await until(
      "another holder",
      () => holderOf(hub),
      (now) => now !== undefined && now !== holder,
    );
    const seconds = (Date.now() - stoppedAt) / 1000;
    assert.ok(seconds < 10, `taken over after ${seconds} s`);
    b.addNode("b-3");
    await until("the new node's Peer", hub.peers, (peers) => peers.includes("m--b--b-3"));
  });

  it("accepts --metrics-secure=true and then serves no metrics", async () => {
    const hub = await startHub("a", 1);
    toClose.push(() => hub.api.close());
    const running = await start(hub, ["--metrics-secure=true"]);
    await until("the start", running.output, (text) => text.includes('"starting"'));
    assert.equal(await httpGet(running.port, "/healthz"), "200 ok\n");
    assert.match(await httpGet(running.port, "/metrics"), /^404 /);
    assert.match(running.output(), /--metrics-secure disables metrics, because only plain HTTP is supported/);
  });

  it("finishes a hundred writes without duplicates or gaps after being killed halfway", async () => {
    const hub = await startHub("a", 1, 100);
    const b = await startCluster("b", 2);
    toClose.push(
      () => hub.api.close(),
      () => b.api.close(),
    );
    hub.putSecret(b);
    hub.putMesh("m", [{ cluster: hub }, { cluster: b }]);
    let writes = 0;
    const first = await start(hub, ["--leader-elect=false"]);
    b.onRequest = (request) => {
      if (request === "patch peers") writes += 1;
      if (writes === 30) void first.stop("SIGKILL");
    };
    await first.ended;
    const written = b.peers().length;
    assert.ok(written >= 20 && written <= 40, `${written} written`);

    await start(hub, ["--leader-elect=false"]);
    await until("all Peers", b.peers, (peers) => peers.length === 100);
    const keys = b.peers().map((name) => Object(b.peer(name)?.spec).publicKey);
    assert.equal(new Set(keys).size, 100);
    assert.ok(writes <= 110, `${writes} writes: existing Peers were written again`);
  });

  it("refuses to start while a controller runs in another namespace", async () => {
    const hub = await startHub("a", 1);
    toClose.push(() => hub.api.close());
    const old = setInterval(() => {
      const spec = {
        holderIdentity: "old-operator",
        renewTime: new Date().toISOString().replace("Z", "000Z"),
      };
      const metadata = { name: LEASE, namespace: "kilo" };
      hub.api.put({ apiVersion: "coordination.k8s.io/v1", kind: "Lease", metadata, spec });
    }, 100);
    toClose.push(() => clearInterval(old));
    await until(
      "the old operator",
      () => holderOf(hub, "kilo"),
      (holder) => holder !== undefined,
    );
    const refused = await start(hub);
    assert.equal(await refused.ended, 1);
    assert.match(refused.output(), /a controller runs in namespace kilo \(old-operator\); stop it first/);
  });

  /** Runs the built program, in namespace `default`. */
  async function start(hub: Hub, more: readonly string[] = []) {
    const folder = await mkdtemp(join(tmpdir(), "kilomesh-clustermesh-"));
    const kubeconfig = join(folder, "kubeconfig");
    await writeFile(kubeconfig, kubeconfigOf(hub, "first"));
    const port = await freePort();
    const flags = [
      `--kubeconfig=${kubeconfig}`,
      "--metrics-bind-address=0",
      `--health-probe-bind-address=127.0.0.1:${port}`,
      ...more,
    ];
    const child = spawn(process.execPath, [resolve("dist/kg.cjs"), "clustermesh", ...flags]);
    let output = "";
    for (const stream of [child.stdout, child.stderr]) stream.on("data", (text) => (output += text));
    const ended = endOf(child);
    const stop = (signal: NodeJS.Signals) => {
      child.kill(signal);
      return ended;
    };
    toClose.push(async () => {
      await stop("SIGKILL");
      await rm(folder, { recursive: true });
    });
    return { port, ended, stop, output: () => output };
  }
});

function endOf(child: ChildProcess): Promise<number | null> {
  return new Promise((resolve) => child.once("exit", resolve));
}

function holderOf(hub: Hub, namespace = "default"): unknown {
  const lease = hub.api.get({ apiVersion: "coordination.k8s.io/v1", kind: "Lease", name: LEASE, namespace });
  return (lease as { spec?: { holderIdentity?: unknown } } | undefined)?.spec?.holderIdentity;
}
