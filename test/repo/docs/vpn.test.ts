/** docs/vpn.md, done as it says: its commands on a laptop, its Peer in a cluster of the lab. There, too: who sees whom, as docs/network-policies.md has it. */
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { after, before, describe, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { promisify } from "node:util";
import { execute } from "../../../src/lab/hosts/command.ts";
import { Lab, type LabHost, type Pod, type Scenario } from "../../../src/lab/index.ts";
import { read } from "../checks/sources.ts";

const KEEPALIVE = { "kilo.squat.ai/persistent-keepalive": "5" };
const WORLD = "203.0.113.99";
const GATEWAY = "203.0.113.11";

const TWO_PLACES: Scenario = {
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
      nat: { address: "198.51.100.7" },
      hosts: [{ name: "h1", role: { kind: "node", podCIDR: "10.244.2.0/24", annotations: KEEPALIVE } }],
    },
  ],
  hosts: [
    { name: "api", public: "203.0.113.2", role: { kind: "control-plane" } },
    { name: "laptop", public: "203.0.113.200" },
    { name: "world", public: WORLD },
  ],
};

describe("docs/vpn.md", () => {
  let lab: Lab;
  let pods: Pod[];
  let laptop: LabHost;
  let folder: string;

  before(async () => {
    folder = mkdtempSync(join(tmpdir(), "kilomesh-vpn-"));
    lab = await Lab.start(TWO_PLACES, { program: resolve("dist/lab.cjs"), kg: [resolve("bin/kg")] });
    [pods] = await Promise.all([lab.addPodOnEveryNode(), lab.startKg(["--encapsulate=never"])]);
    laptop = lab.host("laptop");
  });

  after(async () => {
    await lab?.stop();
    rmSync(folder, { recursive: true });
  });

  test("its four steps bring a laptop to the pods of all places", async () => {
    const [makeKey = "", peer = "", makeFile = "", start = ""] = steps();
    const publicKey = await onLaptop(makeKey);
    writeFileSync(join(folder, "peer.yaml"), peer.replace("WHAT-WG-PUBKEY-PRINTED", publicKey.trim()));
    await withCluster("kubectl apply -f peer.yaml");
    await withCluster(makeFile);
    await onLaptop(start);
    for (const { address } of pods) await until(() => answers(address));
  });

  /** Page and table: from, to, source address. What ends a path is seen on the last link before it. */
  test("docs/network-policies.md: a packet has the source that the table says", async () => {
    const [cloud, home] = pods;
    assert.ok(cloud !== undefined && home !== undefined);
    const [gateway, router] = [lab.host("c1").address, "192.168.1.1"];
    const ways = [
      { from: cloud.site, to: home.address, seenOn: ["h1", "kube-bridge"], source: cloud.address },
      { from: laptop.site, to: home.address, seenOn: ["h1", "kube-bridge"], source: "10.5.0.1" },
      { from: lab.host("c1").site, to: home.address, seenOn: ["h1", "kube-bridge"], source: gateway },
      { from: cloud.site, to: router, seenOn: ["home", undefined], source: lab.host("h1").address },
    ] as const;
    await withCluster("kubectl annotate node h1 kilo.squat.ai/allowed-location-ips=192.168.1.1/32");
    for (const { from, to, seenOn, source } of ways) {
      const capture = await lab.capture(seenOn[0], `icmp[icmptype] == icmp-echo and dst ${to}`, seenOn[1]);
      await until(async () => (await execute(from, ["ping", "-c", "1", "-W", "1", to])).status === 0);
      const seen = await capture.stop();
      assert.ok(seen.length > 0, to);
      assert.deepEqual(
        seen.filter((packet) => !packet.includes(` ${source} > ${to}: `)),
        [],
      );
    }
  });

  test("the internet through the cluster: the world sees the node that was chosen", async () => {
    const file = join(folder, "mesh.conf");
    const line = /(leader of location:cloud\n\[Peer\]\n)AllowedIPs = .*/;
    assert.match(readFileSync(file, "utf8"), line);
    await onLaptop("wg-quick down ./mesh.conf");
    const [, all = ""] = /^ {4}(AllowedIPs = .*)$/m.exec(read("docs/vpn.md")) ?? [];
    writeFileSync(file, readFileSync(file, "utf8").replace(line, `$1${all}`));
    await onLaptop("wg-quick up ./mesh.conf");
    const capture = await lab.capture("internet", `icmp and host ${WORLD}`);
    await until(() => answers(WORLD));
    const seen = await capture.stop();
    assert.ok(seen.length > 0);
    assert.deepEqual(
      seen.filter((packet) => !packet.includes(GATEWAY)),
      [],
    );
  });

  function onLaptop(script: string): Promise<string> {
    return laptop.run(["sh", "-ec", `cd ${folder}\n${script}`]);
  }

  async function withCluster(script: string): Promise<void> {
    const env = {
      ...process.env,
      KUBECONFIG: lab.controlPlane.kubeconfig,
      PATH: `${resolve("bin")}:${process.env.PATH}`,
    };
    await promisify(execFile)("sh", ["-ec", script], { cwd: folder, env });
  }

  async function answers(address: string): Promise<boolean> {
    return (await laptop.execute(["ping", "-c", "1", "-W", "1", address])).status === 0;
  }
});

/** The blocks of the numbered steps, in their order. */
function steps(): string[] {
  const [, list = ""] = /\n(1\. [\s\S]*?)\n\n`kubectl get peers`/.exec(read("docs/vpn.md")) ?? [];
  const blocks = list.match(/(?:^ {7}.*\n?)+|^ {3}```yaml\n[\s\S]*?^ {3}```/gm) ?? [];
  assert.equal(blocks.length, 4);
  return blocks.map((block) => block.replaceAll(/^ *```.*$/gm, "").replaceAll(/^ {3}/gm, ""));
}

async function until(holds: () => Promise<boolean>): Promise<void> {
  for (const deadline = Date.now() + 30_000; !(await holds()); await sleep(200))
    assert.ok(Date.now() < deadline, "not within 30 s");
}
