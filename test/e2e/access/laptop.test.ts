/** A laptop with a static file that tries to reach more than its one Service port. The tests run in order. */
import assert from "node:assert/strict";
import { statSync } from "node:fs";
import { after, before, describe, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { metricOf } from "../../../bench/mesh/demo-mesh.ts";
import { applyFault, readFailoverStatus, scaledTimeout, waitUntilReady } from "../../../src/lab/index.ts";
import { kgctl, kgctlOutput } from "../kgctl/support.ts";
import { eventually } from "../mesh/networks/support.ts";
import { AccessMesh, answering, countArrivals, LINK_LOCAL, OTHER_PORT, PRINTER, SERVICE } from "./support.ts";

const ALLOWED = ["service4", "service6"];
const ALLOW = `--allow=${SERVICE[0]}:5432/tcp,[${SERVICE[1]}]:5432/tcp`;

/** Sends a small and a fragmented datagram to each address, 50 times a second. */
const FLOOD = `
const [port, ...addresses] = process.argv.slice(1);
const sockets = addresses.map((address) => require("dgram").createSocket(address.includes(":") ? "udp6" : "udp4"));
setInterval(() => {
  for (const size of [10, 4000])
    sockets.forEach((socket, at) => socket.send(Buffer.alloc(size), Number(port), addresses[at], () => {}));
}, 20);`;

const SERVER = `require("net").createServer((socket) => setInterval(() => socket.write("."), 200))
  .listen(7000, () => console.log("listening"))`;
const CLIENT = `require("net").connect(7000, process.argv[1]).pipe(process.stdout)`;

describe("a limited laptop", () => {
  let mesh: AccessMesh;
  let addresses: string[];
  let counters: (() => Promise<number>)[];
  let flood: { kill(): Promise<void> } | undefined;
  const arrivals = () => Promise.all(counters.map((count) => count()));
  const startFlood = () =>
    mesh.laptop.startDaemon("flood", [
      ...[process.execPath, "-e", FLOOD, `${OTHER_PORT}`],
      ...[...mesh.pod.addresses, ...SERVICE, PRINTER, LINK_LOCAL],
    ]);

  before(async () => {
    mesh = await AccessMesh.start();
  });
  after(() => mesh?.network.stop());

  test("a Peer without a list reaches everything but link-local addresses", async () => {
    const { down } = await mesh.addPeer("ordinary", []);
    await mesh.assertReaches(Object.keys(mesh.targets).filter((name) => name !== "linkLocal"));
    const mock = mesh.targets.linkLocal ?? "";
    assert.deepEqual(await answering(mesh.lab.host("a1").target, [mock]), [mock]);
    await down();
  });

  test("it reaches its Service port and nothing else, although it widens its allowed IPs", async () => {
    const [toPod, toPrinter] = [mesh.pod.target, mesh.lab.host("printer").target];
    // Later fragments have no port, so any fragment counts.
    const match = [`th dport ${OTHER_PORT}`, "ip frag-off & 0x3fff != 0", "exthdr frag exists"];
    counters = [await countArrivals(toPod, match), await countArrivals(toPrinter, match)];
    ({ addresses } = await mesh.addPeer("contractor", [ALLOW]));
    flood = await startFlood();
    await mesh.assertReaches(ALLOWED);
    assert.deepEqual(await arrivals(), [0, 0]);
  });

  test("bare ACKs do not pass", async (t) => {
    // After the handshake with the allowed port, its ACKs go to a port that has seen no SYN.
    const rule = `type filter hook output priority 0; tcp dport 5432 tcp flags & syn == 0 tcp dport set ${OTHER_PORT} counter;`;
    await mesh.laptop.run(["nft", `table inet acks { chain acks { ${rule} }; }`]);
    t.after(() => mesh.laptop.run(["nft", "delete table inet acks"]));
    assert.deepEqual(await mesh.reached(), ALLOWED);
    assert.match(await mesh.laptop.run(["nft", "list table inet acks"]), /packets [1-9]/);
    assert.deepEqual(await arrivals(), [0, 0]);
  });

  test("pods can still open connections to it", async () => {
    const targets = addresses.map((address) => `${address} 7000`);
    assert.deepEqual(await answering(mesh.pod.target, targets), targets);
  });

  test("peer list, trace and the metric show what is allowed and denied", async () => {
    const list = await kgctlOutput(mesh.lab, "peer", "list");
    assert.match(list, /^contractor +yes .* 10\.96\.4\.7:5432\/tcp,\[fd00:96::7\]:5432\/tcp$/m);
    assert.match(list, /^ordinary +yes .* anything$/m);
    const denied = await kgctl(mesh.lab, "trace", "peer/contractor", mesh.pod.address);
    assert.equal(denied.status, 3);
    assert.match(denied.stdout, /Node a1 denies it/);
    for (const verdict of ["allowed", "denied"])
      assert.ok((await metricOf(mesh.lab.host("a1"), "kilomesh_access_packets_total", verdict)) > 0, verdict);
  });

  test("nothing else passes during an agent restart, a failover, through a standby or after a reboot", async () => {
    const a1 = mesh.lab.host("a1");
    await a1.restartKg();
    await waitUntilReady(a1);
    await mesh.assertReaches(ALLOWED);

    await applyFault(mesh.lab, { fault: "cordon", host: "a1" });
    await eventually(async () => assert.equal((await readFailoverStatus(a1))?.role, "standby"), 60_000);
    await mesh.assertReaches(ALLOWED);

    await a1.reboot(() => mesh.prepareGateway("a1"));
    await mesh.assertReaches(ALLOWED);
    assert.deepEqual(await arrivals(), [0, 0]);
    await flood?.kill();
  });

  test("a flushed table is restored", async () => {
    await applyFault(mesh.lab, { fault: "flush-firewall", host: "a1" });
    await mesh.prepareGateway("a1");
    // Well before the periodic reconcile.
    await eventually(() => mesh.network.sh("a1", "nft list chain inet kilomesh from_peers"), 5_000);
    await mesh.assertReaches(ALLOWED);
  });

  test("a narrower list ends an open connection, and an invalid one denies", async () => {
    const prober = await mesh.laptop.prober();
    await mesh.patchPeer("contractor", { access: { allow: [mesh.pod.address, `${SERVICE[0]}:5432/tcp`] } });
    await mesh.assertReaches(["service4", "backend4"]);
    assert.equal((await prober.connection("open", mesh.pod.address, 5_000)).ok, true);
    await mesh.patchPeer("contractor", { access: { allow: [`${SERVICE[0]}:5432/tcp`] } });
    await mesh.assertReaches(["service4"]);
    assert.equal((await prober.connection("close", mesh.pod.address, 3_000)).ok, false);

    await mesh.patchPeer("contractor", { access: { allow: ["mesh", `${SERVICE[0]}:5432`] } });
    await mesh.assertReaches([]);
    assert.match(
      await kgctlOutput(mesh.lab, "peer", "list"),
      /may reach nothing, because .* must end in \/tcp/,
    );
  });

  test("a narrower list ends a download that the gateway first saw from the pod's side", async (t) => {
    const { address, prober } = mesh.pod;
    await mesh.patchPeer("contractor", { access: { allow: [address] } });
    await mesh.assertReaches(["backend4"]);
    const inPod = ["nsenter", `--net=/proc/${prober.hello.inner}/ns/net`];
    const server = await mesh.lab
      .host("a3")
      .startDaemon("server", [...inPod, process.execPath, "-e", SERVER]);
    t.after(() => server.kill());
    await eventually(() => assert.match(server.tail(), /listening/));
    const client = await mesh.laptop.startDaemon("client", [process.execPath, "-e", CLIENT, address]);
    t.after(() => client.kill());
    const isFlowing = async () => {
      const before = statSync(client.log).size;
      await sleep(scaledTimeout(1_500));
      return statSync(client.log).size > before;
    };
    await eventually(async () => assert.ok(await isFlowing()));
    // The laptop only acknowledges, so the next packet is almost always the pod's.
    await eventually(async () => {
      const script = "conntrack -D -p tcp >/dev/null; sleep 1; conntrack -L -p tcp --sport 7000";
      assert.match(await mesh.network.sh("a1", script), /ESTABLISHED/);
    });
    assert.ok(await isFlowing());
    await mesh.patchPeer("contractor", { access: { allow: [`${SERVICE[0]}:5432/tcp`] } });
    await mesh.assertReaches(["service4"]);
    assert.equal(await isFlowing(), false);
  });

  test("a link-local address needs an entry of its own", async () => {
    await mesh.patchPeer("contractor", { access: { allow: ["128.0.0.0/1"] } });
    await mesh.assertReaches(["internet"]);
    await mesh.patchPeer("contractor", { access: { allow: ["128.0.0.0/1", LINK_LOCAL] } });
    await mesh.assertReaches(["linkLocal", "internet"]);
  });

  test("a deleted Peer reaches nothing, and no packet passes while its list goes", async () => {
    await mesh.patchPeer("contractor", { access: { allow: [`${SERVICE[0]}:5432/tcp`] } });
    await mesh.assertReaches(["service4"]);
    const before = await arrivals();
    flood = await startFlood();
    await mesh.assertReaches(["service4"]);
    await kgctlOutput(mesh.lab, "peer", "remove", "contractor");
    await mesh.assertReaches([]);
    assert.deepEqual(await arrivals(), before);
  });
});
