/**
 * Follows the steps of docs/network/vpn.md in the lab, and checks the source addresses listed in
 * docs/operate/network-policies.md on the resulting mesh.
 */
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { after, before, describe, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { promisify } from "node:util";
import { scanQrCode } from "../../../src/cli/kgctl/peer/qr.test-kit.ts";
import { execute } from "../../../src/lab/hosts/command.ts";
import { Lab, type LabHost, type Pod, type Scenario } from "../../../src/lab/index.ts";
import { read } from "../checks/sources.ts";

const KEEPALIVE = { "kilo.squat.ai/persistent-keepalive": "5" };
const INTERNET_HOST = "203.0.113.99";
const NAT = "198.51.100.7";
const GATEWAY = "203.0.113.11";

const TWO_LOCATIONS: Scenario = {
  name: "vpn",
  places: [
    {
      name: "cloud",
      lan: "10.1.0.0/24",
      hosts: [{ name: "c1", public: GATEWAY, role: { kind: "node", podCIDR: "10.244.1.0/24" } }],
    },
    {
      name: "home",
      lan: "192.168.1.0/24",
      nat: { address: NAT },
      hosts: [{ name: "h1", role: { kind: "node", podCIDR: "10.244.2.0/24", annotations: KEEPALIVE } }],
    },
  ],
  hosts: [
    { name: "api", public: "203.0.113.2", role: { kind: "control-plane" } },
    { name: "laptop", public: "203.0.113.200" },
    { name: "world", public: INTERNET_HOST },
  ],
};

describe("docs/network/vpn.md", () => {
  let lab: Lab;
  let pods: Pod[];
  let laptop: LabHost;
  let folder: string;

  before(async () => {
    folder = mkdtempSync(join(tmpdir(), "kilomesh-vpn-"));
    lab = await Lab.start(TWO_LOCATIONS, { program: resolve("dist/lab.cjs"), kg: [resolve("bin/kg")] });
    [pods] = await Promise.all([lab.addPodOnEveryNode(), lab.startKg(["--encapsulate=never"])]);
    laptop = lab.host("laptop");
  });

  after(async () => {
    await lab?.stop();
    rmSync(folder, { recursive: true });
  });

  test("a laptop reaches the pods of all locations", async () => {
    // The file has an endpoint for the node behind NAT only after another node has discovered it.
    await until(async () => (await withCluster("kubectl get node c1 -o yaml")).includes(NAT));
    await follow("Connect a laptop");
    for (const { address } of pods) await until(() => laptopReaches(address));
  });

  test("a phone gets a QR code", async () => {
    assert.match(String(scanQrCode(await follow("Connect a phone"))), /^Address = 10\.5\.0\.2\/32$/m);
  });

  // Each packet is captured on the last link before its destination.
  test("packets have the source addresses listed in docs/operate/network-policies.md", async () => {
    const [cloud, home] = pods;
    assert.ok(cloud !== undefined && home !== undefined);
    const [gateway, router] = [lab.host("c1").address, "192.168.1.1"];
    const paths = [
      { from: cloud.target, to: home.address, captureOn: ["h1", "kube-bridge"], source: cloud.address },
      { from: laptop.target, to: home.address, captureOn: ["h1", "kube-bridge"], source: "10.5.0.1" },
      { from: lab.host("c1").target, to: home.address, captureOn: ["h1", "kube-bridge"], source: gateway },
      { from: cloud.target, to: router, captureOn: ["home", undefined], source: lab.host("h1").address },
    ] as const;
    await withCluster("kubectl annotate node h1 kilo.squat.ai/allowed-location-ips=192.168.1.1/32");
    for (const { from, to, captureOn, source } of paths) {
      const capture = await lab.capture(
        captureOn[0],
        `icmp[icmptype] == icmp-echo and dst ${to}`,
        captureOn[1],
      );
      await until(async () => (await execute(from, ["ping", "-c", "1", "-W", "1", to])).status === 0);
      const seen = await capture.stop();
      assert.ok(seen.length > 0, to);
      assert.deepEqual(
        seen.filter((packet) => !packet.includes(` ${source} > ${to}: `)),
        [],
      );
    }
  });

  test("internet traffic through the cluster has the chosen leader's address", async () => {
    await onLaptop("wg-quick down ./kilomesh.conf");
    await follow("Internet access through the cluster");
    const capture = await lab.capture("internet", `icmp and host ${INTERNET_HOST}`);
    await until(() => laptopReaches(INTERNET_HOST));
    const seen = await capture.stop();
    assert.ok(seen.length > 0);
    assert.deepEqual(
      seen.filter((packet) => !packet.includes(GATEWAY)),
      [],
    );
  });

  test("Peers are listed and removed", async () => {
    assert.match(await follow("List and remove Peers"), /^laptop +yes +10\.5\.0\.1\/32/m);
    assert.equal(await withCluster("kubectl get peers -o name"), "peer.kilo.squat.ai/travel\n");
  });

  /** Runs the commands of a section, and returns their output. wg-quick runs on the laptop. */
  async function follow(heading: string): Promise<string> {
    const [, block = ""] =
      /```sh\n(.*?)\n```/s.exec(read("docs/network/vpn.md").split(`## ${heading}\n`)[1] ?? "") ?? [];
    assert.notEqual(block, "", heading);
    let output = "";
    for (const line of block.split("\n"))
      output += await (line.startsWith("wg-quick") ? onLaptop : withCluster)(line);
    return output;
  }

  function onLaptop(script: string): Promise<string> {
    return laptop.run(["sh", "-ec", `cd ${folder}\n${script}`]);
  }

  async function withCluster(script: string): Promise<string> {
    const env = {
      ...process.env,
      KUBECONFIG: lab.controlPlane.kubeconfig,
      PATH: `${resolve("bin")}:${process.env.PATH}`,
    };
    return (await promisify(execFile)("sh", ["-ec", script], { cwd: folder, env })).stdout;
  }

  async function laptopReaches(address: string): Promise<boolean> {
    return (await laptop.execute(["ping", "-c", "1", "-W", "1", address])).status === 0;
  }
});

async function until(condition: () => Promise<boolean>): Promise<void> {
  for (const deadline = Date.now() + 30_000; !(await condition()); await sleep(200))
    assert.ok(Date.now() < deadline, "timed out after 30 s");
}
