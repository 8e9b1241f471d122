/** `kgctl connect` on laptops in a lab, with real agents and wireguard-go. */
import assert from "node:assert/strict";
import { existsSync, readFileSync, statSync } from "node:fs";
import { after, afterEach, before, describe, test } from "node:test";
import { isDeepStrictEqual } from "node:util";
import { parseFlags } from "../../../src/cli/framework/flags.ts";
import { capturedIo } from "../../../src/cli/framework/io.test-kit.ts";
import { connectOn } from "../../../src/cli/kgctl/connect/index.ts";
import { Daemon } from "../../../src/lab/hosts/daemon.ts";
import {
  applyFault,
  DEMO_KG_FLAGS,
  type Lab,
  type Pod,
  readFailoverStatus,
  type Scenario,
} from "../../../src/lab/index.ts";
import { eventually, Laptop } from "./laptop.ts";
import { startMesh } from "./support.ts";

const node = (name: string, number: number) =>
  ({
    name,
    public: `203.0.113.${number}`,
    role: { kind: "node", podCIDR: `10.244.${number}.0/24` },
  }) as const;

const SCENARIO: Scenario = {
  name: "connect",
  places: [
    { name: "north", lan: "10.1.0.0/24", hosts: [node("north-1", 1), node("north-2", 2)] },
    { name: "south", lan: "10.2.0.0/24", hosts: [node("south-1", 3)] },
    { name: "home", lan: "192.168.1.0/24", nat: { address: "198.51.100.7" }, hosts: [{ name: "laptop" }] },
  ],
  hosts: [
    { name: "api", public: "203.0.113.200", role: { kind: "control-plane" } },
    { name: "desktop", public: "198.51.100.200" },
  ],
};

const PEERS = "/apis/kilo.squat.ai/v1alpha1/peers";

const ECHO_SERVER = `require("net").createServer((s) => s.on("error", () => {}).pipe(s)).listen(7000, () => console.log("listening"))`;

/** Logs one line for each echo on a single connection, and exits if that breaks. */
const ECHO_CLIENT = `const s = require("net").connect(7000, process.argv[1]);
s.on("data", () => { console.log(Date.now()); setTimeout(() => s.write("x"), 50); }).on("close", () => process.exit(1)).write("x")`;

/** A stream to which the receiver sends nothing back. */
const UDP_SOURCE = `const s = require("dgram").createSocket("udp4"); setInterval(() => s.send("x", 7001, process.argv[1]), 5)`;
const UDP_SINK = `require("dgram").createSocket("udp4").once("message", () => console.log("received")).bind(7001)`;

describe("kgctl connect", () => {
  let lab: Lab;
  let pods: Pod[];
  let laptop: Laptop;
  let desktop: Laptop;
  let untouched: unknown;

  const podOn = (name: string) => pods.find((pod) => pod.name === `pod-${name}`) ?? assert.fail(name);
  const peers = async () =>
    (await lab.controlPlane.objects()).items
      .filter(({ kind }) => kind === "Peer")
      .map(({ metadata, spec }) => `${metadata.name} ${(spec as { allowedIPs: string[] }).allowedIPs}`);
  const footprints = () => Promise.all([laptop.footprint(), desktop.footprint()]);

  before(async () => {
    ({ lab, pods } = await startMesh(SCENARIO, [...DEMO_KG_FLAGS, "--failover-hold=1s"]));
    laptop = new Laptop(lab, "laptop");
    desktop = new Laptop(lab, "desktop");
    untouched = await footprints();
  });

  after(() => lab?.stop());

  afterEach(async () => {
    await Promise.all([laptop.stopRuns(), desktop.stopRuns()]);
    let found: unknown;
    // A wireguard-go that has exited is listed until it is reaped.
    await eventually(
      () => `left behind: ${JSON.stringify(found)}`,
      async () => {
        found = await footprints();
        return isDeepStrictEqual(found, untouched);
      },
    );
    assert.deepEqual(await peers(), []);
  });

  test("keeps a TCP connection through a leader change, an API outage and a crash of wireguard-go", async (t) => {
    const run = await laptop.connect("--log-level=debug", "--resync-period=200ms");
    assert.deepEqual(await peers(), ["laptop 10.10.10.10/32"]);
    for (const { address } of pods) await laptop.reaches(address);

    const pod = podOn("north-2");
    const command = ["node", "-e", ECHO_SERVER];
    const server = await Daemon.start({ name: "echo", target: pod.target, command, log: lab.file("echo") });
    await eventually(
      () => server.tail(),
      () => server.tail() === "listening",
    );
    const client = await laptop.host.startDaemon("client", ["node", "-e", ECHO_CLIENT, pod.address]);
    const echoes = () => {
      const since = Date.now();
      return eventually(
        () => `no echo: ${client.tail(3)}\n${run.output()}`,
        () => Number(client.tail(1)) > since + 200,
      );
    };
    await echoes();

    await lab.controlPlane.patchNode("north-2", {
      metadata: { annotations: { "kilo.squat.ai/leader": "true" } },
    });
    await run.says(/handshake with north-2/);
    // If north-1 has claimed the location, the tunnel returns to it until the hold time is over.
    await eventually(run.output, async () => {
      const endpoints = await laptop.host.run(["wg", "show", "kilo0", "endpoints"]);
      const { leader } = (await readFailoverStatus(lab.host("north-2"))) ?? {};
      return (
        leader === "north-2" &&
        endpoints
          .match(/203[\d.]+/g)
          ?.sort()
          .join() === "203.0.113.2,203.0.113.3"
      );
    });
    await echoes();

    const annotations = { "kilo.squat.ai/force-endpoint": "203.0.113.2:51999" };
    await lab.controlPlane.patchNode("north-2", { metadata: { annotations } });
    await eventually(run.output, async () => /:51999/.test(await laptop.host.run(["wg", "show"])));
    await echoes();

    const changes = () => run.output().match(/^configured /gm)?.length;
    const before = changes();
    const heal = await applyFault(lab, { fault: "api-away" });
    t.after(heal);
    await run.says(/keeping the tunnel as it is/);
    await echoes();
    await echoes();
    assert.equal(changes(), before, "resyncs changed something");

    assert.equal(laptop.host.signalProcesses("wireguard-go", "SIGKILL"), 1);
    await run.says(/kilo0 disappeared, and was created again/);
    await echoes();
    await heal();

    await laptop.host.run(["ip", "route", "del", "10.244.3.0/24"]);
    await laptop.reaches(podOn("south-1").address);
    assert.ok(client.running);
    await Promise.all([client.kill(), server.kill()]);
    assert.equal(await run.stop("SIGINT"), 0, run.output());
  });

  test("follows a leader to a new port while packets still arrive from the old one", async () => {
    const run = await laptop.connect("--log-level=debug");
    const pod = podOn("south-1");
    await laptop.reaches(pod.address);
    const sink = await laptop.host.startDaemon("sink", ["node", "-e", UDP_SINK]);
    const command = ["node", "-e", UDP_SOURCE, "10.10.10.10"];
    const source = await Daemon.start({ name: "udp", target: pod.target, command, log: lab.file("udp") });
    await eventually(run.output, () => sink.tail(1) === "received");

    // The laptop learns of the port before the agent starts to use it.
    const resume = await applyFault(lab, { fault: "pause", host: "south-1", process: "kg" });
    const before = run.output();
    const annotations = { "kilo.squat.ai/force-endpoint": "203.0.113.3:51998" };
    await lab.controlPlane.patchNode("south-1", { metadata: { annotations } });
    await eventually(run.output, () => run.output().slice(before.length).includes("configured"));
    await resume();
    await eventually(
      run.output,
      async () => (await lab.host("south-1").run(["wg", "show", "kilo0", "listen-port"])).trim() === "51998",
    );
    await laptop.reaches(pod.address);
    await Promise.all([source.kill(), sink.kill()]);
    assert.equal(await run.stop("SIGINT"), 0, run.output());
  });

  test("cleans up after kill -9, even with another name and interface", async () => {
    await (await laptop.connect("crashed", "-i", "old0")).stop("SIGKILL");
    assert.deepEqual(await peers(), ["crashed 10.10.10.10/32"]);
    assert.equal((await laptop.footprint()).processes, 1);

    await (await laptop.connect()).stop("SIGKILL");
    assert.deepEqual(await peers(), ["laptop 10.10.10.10/32"]);
    assert.ok(!(await laptop.footprint()).links.includes("old0"));

    const run = await laptop.connect();
    assert.match(run.output(), /removed kilo0 .* left behind\ndeleted Peer laptop, .* left behind\n/);
    await laptop.reaches(podOn("south-1").address);
    assert.equal(await run.stop("SIGHUP"), 0, run.output());
  });

  test("leaves other runs, machines and links alone", async () => {
    const first = await laptop.connect();
    assert.match(await laptop.refusal(["other"]), /cannot use kilo0: an agent or another kgctl connect/);
    assert.match(await laptop.refusal(["-i", "kilo1"]), /Peer laptop: it already exists with another key/);
    assert.match(await desktop.refusal(["laptop"]), /Peer laptop: it already exists with another key/);
    assert.match(await desktop.refusal(["-a", "10.10.10.10/32"]), /overlaps .* Peer laptop/);
    assert.match(await new Laptop(lab, "south-1").refusal([]), /cannot use kilo0: an agent/);
    await desktop.host.run(["ip", "tuntap", "add", "kilo0", "mode", "tun"]);
    assert.match(await desktop.refusal([]), /the link exists, and kgctl connect did not create it/);
    await desktop.host.run(["ip", "link", "del", "kilo0"]);
    const unprivileged = ["setpriv", "--bounding-set=-net_admin", "--inh-caps=-net_admin"];
    assert.match(await desktop.refusal([], unprivileged), /needs root or CAP_NET_ADMIN.*sudo -E/);
    assert.deepEqual(await peers(), ["laptop 10.10.10.10/32"]);

    const second = await desktop.connect();
    assert.deepEqual(await peers(), ["desktop 10.5.0.1/32", "laptop 10.10.10.10/32"]);
    for (const machine of [laptop, desktop]) await machine.reaches(podOn("north-1").address);

    // The Peer that takes the name afterwards is someone else's.
    await lab.controlPlane.api.expect("DELETE", `${PEERS}/desktop`);
    await second.says(/Peer desktop was deleted/);
    await createPeer("desktop", await desktop.host.run(["sh", "-c", "wg genkey | wg pubkey"]), "10.5.0.1/32");
    assert.deepEqual(await Promise.all([first.stop("SIGTERM"), second.stop("SIGTERM")]), [0, 0]);
    await lab.controlPlane.api.expect("DELETE", `${PEERS}/desktop`);
  });

  test("--clean-up=false keeps a working tunnel, which the next run replaces", async () => {
    assert.equal(await (await laptop.connect("--clean-up=false", "-a", "10.6.0.9/32")).stop("SIGINT"), 0);
    assert.deepEqual(await peers(), ["laptop 10.6.0.9/32"]);
    await laptop.reaches(podOn("south-1").address);

    const run = await laptop.connect();
    assert.deepEqual(await peers(), ["laptop 10.10.10.10/32"]);
    assert.equal(await run.stop("SIGINT"), 0);
  });

  test("--private-key uses an existing Peer and keeps it; --allowed-ips spares what must stay direct", async () => {
    const publicKey = await laptop.host.run(["sh", "-c", "wg genkey | tee /run/key | wg pubkey"]);
    await laptop.host.run(["sh", "-c", "wg genkey > /run/wrong"]);
    await createPeer("alice", publicKey, "10.7.0.1/32");
    assert.match(await laptop.refusal(["alice", "--private-key=/run/wrong"]), /is not that of --private-key/);
    // Stands in for a Service, which every node answers.
    for (const each of lab.nodes) await each.run(["ip", "address", "add", "10.96.0.1/32", "dev", "lo"]);
    const foreign = ["10.244.1.0/24", "via", "192.168.1.1", "metric", "50"];
    await laptop.host.run(["ip", "route", "add", ...foreign]);
    // Another link with the same key and the default port.
    await laptop.host.run([
      "sh",
      "-c",
      "wireguard-go wg0 && wg set wg0 private-key /run/key listen-port 51820",
    ]);
    await laptop.host.run(["ip", "link", "set", "wg0", "up"]);

    const extra = "--allowed-ips=10.96.0.0/12,203.0.113.0/24,192.168.0.0/16";
    const run = await laptop.connect("alice", "--private-key=/run/key", "--mtu=1300", extra);
    await laptop.reaches("10.96.0.1");
    assert.match(
      await laptop.host.run(["ip", "address", "show", "kilo0"]),
      /mtu 1300.*inet 10\.7\.0\.1\/32/s,
    );
    for (const address of ["203.0.113.99", "192.168.2.1"])
      assert.equal(await laptop.linkTo(address), "kilo0");
    for (const address of ["203.0.113.200", "203.0.113.3", "192.168.1.77", "10.244.1.2"])
      assert.notEqual(await laptop.linkTo(address), "kilo0", address);
    await run.says(
      /203.0.113.0\/24 is routed except for a tunnel endpoint .* the API server \(203.0.113.200\)/,
    );
    await run.says(/192.168.0.0\/16 is routed except for the network of \S+ \(192.168.1.0\/24\)/);
    await run.says(/10.244.1.0\/24 is not routed: this machine has another route/);

    assert.equal(await run.stop("SIGTERM"), 0);
    await lab.controlPlane.api.expect("DELETE", `${PEERS}/alice`);
    await laptop.host.run(["ip", "route", "del", ...foreign]);
    await laptop.host.run(["ip", "link", "del", "wg0"]);
  });

  test("says so if the Peer cannot be deleted, and the next run deletes it", async () => {
    const run = await desktop.connect();
    const heal = await applyFault(lab, { fault: "api-away" });
    assert.equal(await run.stop("SIGINT"), 1);
    assert.match(run.output(), /removed kilo0.*Peer desktop remains/s);
    await heal();
    assert.equal(await (await desktop.connect()).stop("SIGINT"), 0);
  });

  test("on macOS, creates the Peer and writes a file that wg-quick loads", async () => {
    const folder = lab.state.folder("macos");
    const action = connectOn({ name: "darwin", folder, networks: () => [] });
    const connect = async (hostname: string, ...args: string[]) => {
      const { values, given } = parseFlags(action.flags, [
        `--kubeconfig=${lab.controlPlane.kubeconfig}`,
        ...args,
      ]);
      const { io, output } = capturedIo();
      assert.equal(await action.run(values, { ...io, hostname: () => hostname }, given, []), 0);
      return output.all;
    };
    const output = await connect("My_MacBook.local", "--allowed-ips=203.0.113.0/30");
    assert.match(output, /except for a tunnel endpoint.*WireGuard app.*kgctl peer remove my-macbook.local/s);
    const file = `${folder}/kilo0.conf`;
    assert.equal(statSync(file).mode & 0o777, 0o600);
    const text = readFileSync(file, "utf8");
    assert.ok(!output.includes(/PrivateKey = (.+)/.exec(text)?.[1] ?? ""));

    await assert.rejects(connect("other"), /kilo0.conf: it already exists/);
    await assert.rejects(connect("other", "-i", "kilo1", "-a", "10.244.1.9/32"), /pod CIDR/);
    assert.deepEqual([readFileSync(file, "utf8"), existsSync(`${folder}/kilo1.conf`)], [text, false]);
    assert.deepEqual(await peers(), ["my-macbook.local 10.10.10.10/32"]);

    await desktop.host.run([
      "sh",
      "-c",
      'wg-quick up "$0" >/run/wg-quick.log 2>&1 || cat /run/wg-quick.log >&2',
      file,
    ]);
    for (const { address } of pods) await desktop.reaches(address);
    await desktop.host.run(["wg-quick", "down", file]);
    await lab.controlPlane.api.expect("DELETE", `${PEERS}/my-macbook.local`);
  });

  test("follows the cluster after moving to another address", async () => {
    const run = await desktop.connect();
    const { address } = podOn("north-1");
    const moveBack = await applyFault(lab, { fault: "address", host: "desktop", address: "198.51.100.201" });
    await desktop.reaches(address);
    await lab.controlPlane.api.expect("DELETE", "/api/v1/nodes/north-1");
    await eventually(run.output, async () => (await desktop.linkTo(address)) !== "kilo0");
    assert.equal(await run.stop("SIGINT"), 0, run.output());
    await moveBack();
  });

  function createPeer(name: string, publicKey: string, allowedIP: string) {
    return lab.controlPlane.api.expect("POST", PEERS, {
      apiVersion: "kilo.squat.ai/v1alpha1",
      kind: "Peer",
      metadata: { name },
      spec: { publicKey: publicKey.trim(), allowedIPs: [allowedIP], persistentKeepalive: 10 },
    });
  }
});
