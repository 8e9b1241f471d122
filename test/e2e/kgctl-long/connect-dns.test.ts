/** `kgctl connect --dns` with a real systemd-resolved. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { test } from "node:test";
import { Daemon } from "../../../src/lab/hosts/daemon.ts";
import { DEMO, DEMO_KG_FLAGS } from "../../../src/lab/index.ts";
import { Laptop } from "../kgctl/laptop.ts";
import { startMesh } from "../kgctl/support.ts";
import { eventually } from "../mesh/networks/support.ts";

const SCRIPT = `${process.cwd()}/test/e2e/kgctl-long/resolved.sh`;

/** Answers every query with the address 10.96.0.42, and logs its name. */
const SERVER = `const dns = require("${process.cwd()}/node_modules/dns-packet"), socket = dgram.createSocket("udp4");
socket.on("message", (query, { port, address }) => {
  const { id, questions } = dns.decode(query), [{ name, type }] = questions;
  console.log(name);
  const answers = type === "A" ? [{ name, type, ttl: 0, data: "10.96.0.42" }] : [];
  socket.send(dns.encode({ id, type: "response", flags: dns.RECURSION_AVAILABLE, questions, answers }), port, address);
}).bind(53)`;

test("connect --dns resolves the cluster's names through the tunnel, and no others", async (t) => {
  const desktop = { name: "desktop", public: "198.51.100.222" };
  const { lab, pods } = await startMesh({ ...DEMO, hosts: [...(DEMO.hosts ?? []), desktop] }, DEMO_KG_FLAGS);
  t.after(() => lab.stop());
  const [host, pod = assert.fail()] = [lab.host("desktop"), pods[0]];
  const root = lab.state.folder("resolved");
  execFileSync(SCRIPT, ["unpack", root]);
  const server = await Daemon.start({
    name: "dns",
    target: pod.target,
    command: [process.execPath, "-e", SERVER],
    log: lab.file("dns"),
  });
  const laptop = new Laptop(lab, "desktop");
  const flags = ["--dns", `--dns-server=${pod.address}`];
  const withResolved = ["env", `PATH=${root}/path:${process.env.PATH}`];

  assert.match(await laptop.refusal(flags, withResolved), /cannot use --dns, which needs systemd-resolved/);
  assert.doesNotMatch(await host.run(["ip", "link"]), /kilo0/);

  await host.startDaemon("resolved", [SCRIPT, "run", root]);
  const resolvectl = (...args: string[]) => host.run([`${root}/path/resolvectl`, ...args]);
  await eventually(() => resolvectl("status"));
  const connection = await laptop.connectWith(withResolved, ...flags);
  const resolves = (name: string) =>
    eventually(async () => assert.match(await resolvectl("query", "-4", name), /10\.96\.0\.42/));
  await resolves("web.shop.svc.cluster.local");
  await resolves("web.shop.svc.clusterset.local");
  await assert.rejects(resolvectl("query", "-4", "example.com"));
  assert.doesNotMatch(server.tail(), /example\.com/);

  await host.run(["ip", "link", "delete", "kilo0"]);
  await resolves("db.shop.svc.cluster.local");
  await connection.stop("SIGINT");
  assert.doesNotMatch(await resolvectl("status"), /cluster\.local/);
});
