/** `kgctl peer` with real wg-quick on a laptop, and `kgctl trace` against the kernels of the same lab. */
import assert from "node:assert/strict";
import { chmodSync, existsSync, readFileSync, statSync } from "node:fs";
import { dirname, join, resolve } from "node:path";
import { after, before, describe, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { scanQrCode } from "../../../src/cli/kgctl/peer/qr.test-kit.ts";
import {
  BASE_ENVIRONMENT,
  type ExecTarget,
  execute,
  executeLocally,
} from "../../../src/lab/hosts/command.ts";
import { Daemon } from "../../../src/lab/hosts/daemon.ts";
import { createService } from "../../../src/lab/hosts/service.ts";
import { type Lab, type LabHost, type Pod, type Scenario, scaledTimeout } from "../../../src/lab/index.ts";
import { NAME_SERVER_ADDRESS } from "../../../src/lab/scenario/addressing.ts";
import type { Hop, Trace } from "../../../src/mesh/trace/index.ts";
import { KGCTL, kgctl, kgctlOutput, startMesh } from "./support.ts";

const [WORLD, WORLD6, PRINTER] = ["203.0.113.99", "2001:db8::99", "10.2.0.200"];
const ROUTER_A = "198.51.100.1";
const node = (number: number, annotations = {}) =>
  ({ kind: "node", podCIDR: `10.244.${number}.0/24`, annotations }) as const;

const SCENARIO: Scenario = {
  name: "peer",
  places: [
    {
      name: "a",
      lan: "10.1.0.0/24",
      nat: { address: ROUTER_A },
      hosts: [
        { name: "a1", public: "203.0.113.11", role: node(1) },
        { name: "a2", role: node(2) },
      ],
    },
    {
      name: "b",
      lan: "10.2.0.0/24",
      nat: { address: "198.51.100.2" },
      hosts: [
        {
          name: "b1",
          public: "203.0.113.21",
          role: node(3, { "kilo.squat.ai/allowed-location-ips": `${PRINTER}/32` }),
        },
        { name: "b2", role: node(4) },
        { name: "printer", private: PRINTER },
      ],
    },
  ],
  hosts: [
    { name: "api", public: "203.0.113.2", role: { kind: "control-plane" } },
    { name: "laptop", public: "203.0.113.200", public6: "2001:db8::200" },
    { name: "world", public: WORLD, public6: WORLD6 },
  ],
};

/** Stands in for resolvconf, whose packages would take over this machine's resolver. */
const RESOLVCONF = `#!/bin/sh
if [ "$1" = -a ]; then cat >/etc/resolv.conf; else echo "nameserver ${NAME_SERVER_ADDRESS}" >/etc/resolv.conf; fi
`;

describe("kgctl peer and kgctl trace in a mesh", () => {
  let lab: Lab;
  let pods: Pod[];
  let laptop: LabHost;
  let folder: string;

  before(async () => {
    ({ lab, pods } = await startMesh(SCENARIO));
    laptop = lab.host("laptop");
    assert.equal(await laptop.run(["cat", "/etc/resolv.conf"]), `nameserver ${NAME_SERVER_ADDRESS}\n`);
    const resolvconf = lab.state.write("resolvconf", RESOLVCONF);
    chmodSync(resolvconf, 0o700);
    folder = dirname(resolvconf);
  });

  after(() => lab?.stop());

  const podOn = (host: string) => pods.find((pod) => pod.host === host) ?? assert.fail(host);
  const pathOf = (name: string) => join(folder, name);
  const peerNames = async () =>
    JSON.parse(await kgctlOutput(lab, "peer", "list", "-o", "json")).peers.map(
      ({ name }: { name: string }) => name,
    );
  const shell = (script: string) =>
    executeLocally(["bash", "--norc", "-c", script, KGCTL], {
      environment: { KUBECONFIG: lab.controlPlane.kubeconfig },
    });

  async function until(what: string, condition: () => Promise<boolean>) {
    for (const deadline = Date.now() + scaledTimeout(30_000); !(await condition()); await sleep(100))
      assert.ok(Date.now() < deadline, `timed out waiting until ${what}`);
  }

  const reaches = async (from: ExecTarget, address: string) =>
    (await execute(from, ["ping", "-c", "1", "-W", "1", address])).status === 0;
  const untilReached = (from: ExecTarget, address: string) =>
    until(`${from.name} reaches ${address}`, () => reaches(from, address));

  /** Waits for the leaders first, because WireGuard repeats an unanswered handshake only after 5 s. */
  async function withTunnel(file: string, check: () => Promise<void>) {
    const address = /^Address = ([\d./]+)/m.exec(readFileSync(file, "utf8"))?.[1] ?? assert.fail(file);
    for (const leader of ["a1", "b1"])
      await until(`${leader} has the Peer`, async () =>
        (await lab.host(leader).run(["wg", "show", "all", "allowed-ips"])).includes(address),
      );
    const environment = { PATH: `${folder}:${BASE_ENVIRONMENT.PATH}` };
    await laptop.run(["wg-quick", "up", file], { environment });
    try {
      await check();
    } finally {
      await laptop.run(["wg-quick", "down", file], { environment });
    }
  }

  test("a laptop reaches pods and nodes, and a Service by its name, until it is removed", async (t) => {
    const backend = podOn("b2");
    const range = "10.96.0.0/12";
    const { address } = await createService(lab.nodes, {
      name: "dns",
      pods: "10.244.0.0/16",
      services: range,
      pod: backend,
    });
    const names = { "web.default.svc.cluster.local": [[address]] };
    const zone = lab.state.write(
      "cluster-zone.json",
      JSON.stringify({ mode: "well", delayMs: 0, names, serial: 0 }),
    );
    const command = [process.execPath, resolve("dist/lab.cjs"), "dns", zone, backend.address];
    const dns = await Daemon.start({
      name: "dns",
      target: backend.target,
      command,
      log: lab.file("dns.log"),
    });
    t.after(() => dns.stop());

    const file = pathOf("work.conf");
    const added = await kgctl(
      lab,
      "peer",
      "add",
      "work",
      "-f",
      file,
      "--service-cidr",
      range,
      "--dns-server",
      address,
    );
    assert.deepEqual([added.status, added.stdout, statSync(file).mode & 0o777], [0, "", 0o600], added.stderr);
    const [, privateKey = ""] = /^PrivateKey = (.{44})$/m.exec(readFileSync(file, "utf8")) ?? [];
    assert.ok(!`${added.stderr}${JSON.stringify(await lab.controlPlane.objects())}`.includes(privateKey));

    await withTunnel(file, async () => {
      for (const target of [...pods, ...lab.nodes, { address }])
        await untilReached(laptop.target, target.address);
      await untilReached(laptop.target, "web.default");
      assert.match(await laptop.run(["getent", "ahostsv4", "web.default"]), /^10\.96\.0\.10 /);
      await kgctlOutput(lab, "peer", "remove", "work");
      await until("the laptop loses access", async () => !(await reaches(laptop.target, backend.address)));
    });
  });

  test("a scanned QR code sends all traffic through one leader, and no IPv6 around it", async () => {
    await untilReached(laptop.target, WORLD6);
    const code = await kgctlOutput(lab, "peer", "add", "phone", "--qr", "--all-traffic", "--via", "b1");
    await withTunnel(lab.state.write("phone.conf", scanQrCode(code) ?? assert.fail(code)), async () => {
      const capture = await lab.capture("world", "icmp[icmptype] == icmp-echo or (icmp6 and ip6[40] == 128)");
      await untilReached(laptop.target, WORLD);
      await untilReached(laptop.target, podOn("a2").address);
      assert.equal(await reaches(laptop.target, WORLD6), false);
      const senders = (await capture.stop()).map((line) => / (\S+) > /.exec(line)?.[1]);
      assert.deepEqual([...new Set(senders)], ["203.0.113.21"]);
    });
  });

  test("no Peer and no file remain if the configuration cannot be delivered", async () => {
    const existing = lab.state.write("existing.conf", "precious");
    const before = await peerNames();
    const failures = {
      '"$0" peer add x1 >/dev/full': /cannot write to standard output/,
      'set -o pipefail; "$0" peer add x2 | true': /cannot write to standard output/,
      [`"$0" peer add x3 --qr -f ${pathOf("x3.conf")} >/dev/full`]: /cannot write to standard output/,
      [`"$0" peer add x4 -f ${existing}`]: /existing.conf: it already exists/,
      [`"$0" peer add x5 -f ${pathOf("x5.conf")} --via a2 --all-traffic`]: /its location is a1/,
      '"$0" peer add x6 --services': /pass it with --service-cidr/,
    };
    for (const [script, message] of Object.entries(failures)) {
      const { status, stderr } = await shell(script);
      assert.deepEqual([status, message.test(stderr)], [1, true], `${script}: ${stderr}`);
    }
    assert.deepEqual(await peerNames(), before);
    assert.equal(readFileSync(existing, "utf8"), "precious");
    assert.deepEqual(["x3.conf", "x5.conf"].map(pathOf).filter(existsSync), []);
  });

  test("a trace has the hops and addresses that captures on the nodes show", async () => {
    const file = pathOf("traced.conf");
    await kgctlOutput(lab, "peer", "add", "traced", "-f", file, "--all-traffic", "--via", "a1");
    const pod = (host: string) => [podOn(host).address, podOn(host).target] as const;
    const host = (name: string, operand = name) => [operand, lab.host(name).target] as const;
    const cases = [
      [pod("a2"), podOn("b2").address],
      [pod("a2"), "b2"],
      [pod("a2"), PRINTER],
      [pod("a1"), WORLD],
      [pod("a2"), "203.0.113.21"],
      [host("a1"), podOn("b2").address],
      [host("a2"), "10.4.0.2"],
      [host("laptop", "peer/traced"), podOn("b2").address],
      [host("laptop", "peer/traced"), WORLD],
    ] as const;

    await withTunnel(file, async () => {
      const captures = await Promise.all(lab.nodes.map(({ name }) => lab.capture(name, "icmp")));
      const expected = lab.nodes.map((): string[] => []);
      for (const [index, [[from, sender], to]] of cases.entries()) {
        const via = from.startsWith("peer/") ? ["--via", "a1"] : [];
        const trace: Trace = JSON.parse(await kgctlOutput(lab, "trace", from, to, "-o", "json", ...via));
        await untilReached(sender, trace.to.address);
        // The size tells the cases apart.
        const size = 100 + index;
        await execute(sender, ["ping", "-c", "1", "-W", "2", "-s", String(size - 8), trace.to.address]);
        const hops = [...trace.request.hops, ...(trace.reply?.hops ?? [])];
        for (const [position, { name }] of lab.nodes.entries())
          expected[position]?.push(
            ...hops.filter((hop) => hop.from.name === name).map((hop) => plannedPacket(size, hop)),
          );
      }
      const sent = [];
      for (const capture of captures) sent.push((await capture.stop()).flatMap(outgoingPacket));
      assert.deepEqual(sent, expected);
    });
  });

  test("a trace is printed as text, and its exit code says whether there is a path", async () => {
    const found = await kgctlOutput(lab, "trace", "a2", podOn("b2").address);
    assert.match(
      found,
      /^ {2}Node a1 +Node b1 +WireGuard +yes +10\.1\.0\.12 +10\.244\.4\.0\/24 via 10\.4\.0\.[12]$/m,
    );
    assert.match(found, /^Delivered\. 2 of 3 hops between machines are not encrypted\./m);
    const none = await kgctl(lab, "trace", "a2", "10.4.9.9");
    assert.deepEqual([none.status, none.stderr], [3, ""]);
    assert.match(none.stdout, /^No path: Node a2 has an unreachable route for 10\.4\.0\.0\/16/m);
    assert.equal((await lab.host("a2").execute(["ip", "route", "get", "10.4.9.9"])).status, 2);
  });
});

function plannedPacket(size: number, { transport, to, encrypted, source, destination }: Hop): string {
  // The cluster does not know the address to which a2's router translates.
  const isTranslated = transport === "uplink" && to.name === "a2";
  return `${size} ${encrypted ? "kilo0" : "plain"} ${source} > ${isTranslated ? ROUTER_A : destination}`;
}

/** Parses a line of tcpdump. A packet for a pod counts on the bridge, and not again on the pod's link. */
function outgoingPacket(line: string): string[] {
  const [, link = "", addresses, size] = / (\S+) +Out IP (\S+ > \S+): .* length (1\d\d)$/.exec(line) ?? [];
  if (size === undefined || link.startsWith("veth")) return [];
  return [`${size} ${link === "kilo0" ? link : "plain"} ${addresses}`];
}
