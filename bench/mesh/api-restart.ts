import { setTimeout as sleep } from "node:timers/promises";
import type { LabHost } from "../../src/lab/index.ts";
import { type Benchmark, count, each, seconds, sum, using } from "../harness.ts";
import { BEHIND_NAT, DemoMesh } from "./demo-mesh.ts";

const OUTAGE_SECONDS = [60, 20, 20];
const TIMEOUT_MS = 30_000;

export const apiRestart: Benchmark = {
  name: "api-restart",
  title: "Mesh: API server restart",
  method:
    "kube-apiserver is killed for 60 s, and then twice for 20 s. Meanwhile a second API server on the same etcd adds a Peer and changes a Node, and etcd is compacted, so that watches cannot resume. Two streams of 100 pings a second cross the mesh.",
  run: () =>
    using(DemoMesh.build({ api: "real" }), async (mesh) => {
      await mesh.start();
      await mesh.settle();
      const streams = [await mesh.stream("north-2", "south-2"), await mesh.stream(BEHIND_NAT, "north-1")];
      const applied = await each([...OUTAGE_SECONDS.entries()], ([round, length]) =>
        outage(mesh, round, length),
      );
      // Catches loss that follows the last change.
      await sleep(3_000);
      const results = await Promise.all(streams.map((stream) => stream.stop()));
      return {
        figures: [
          count("Pings lost", sum(results.map(({ lost }) => lost))),
          seconds("From the server's return until every host has the changes", applied, 5),
        ],
      };
    }),
};

async function outage(mesh: DemoMesh, number: number, seconds: number): Promise<number> {
  const { api } = mesh.lab.controlPlane;
  const killed = Date.now();
  await api.kill();
  const other = await api.startAnother();
  try {
    await other.expect("POST", "/apis/kilo.squat.ai/v1alpha1/peers", peer(number));
    const annotations = { "kilo.squat.ai/allowed-location-ips": locationIP(number) };
    const patch = { metadata: { annotations } };
    await other.expect("PATCH", "/api/v1/nodes/south-1", patch, "application/merge-patch+json");
    await api.compact();
  } finally {
    await other.close();
  }
  await sleep(Math.max(0, killed + seconds * 1_000 - Date.now()));
  await api.start();
  const back = Date.now();
  const expected = [peer(number).spec.allowedIPs.join(), locationIP(number)];
  // Nodes in south reach their own location's networks without the mesh.
  const everywhere = mesh.lab.nodes.map((node) =>
    hasRoutes(node, isSouth(node) ? expected.slice(0, 1) : expected, back),
  );
  await Promise.all(everywhere);
  return (Date.now() - back) / 1_000;
}

async function hasRoutes(node: LabHost, prefixes: readonly string[], since: number): Promise<void> {
  for (;;) {
    const routes = (await node.run(["ip", "route", "show"])).split("\n").map((line) => line.split(" ")[0]);
    const missing = prefixes.filter((prefix) => !routes.includes(prefix.replace(/\/32$/, "")));
    if (missing.length === 0) return;
    if (Date.now() - since > TIMEOUT_MS) throw new Error(`${node.name} has no route to ${missing.join()}`);
    await sleep(50);
  }
}

function isSouth(node: LabHost): boolean {
  return node.name.startsWith("south-");
}

function locationIP(number: number): string {
  return `192.168.7${number}.0/24`;
}

function peer(number: number) {
  const publicKey = Buffer.alloc(32, number + 1).toString("base64");
  return {
    apiVersion: "kilo.squat.ai/v1alpha1",
    kind: "Peer",
    metadata: { name: `made-meanwhile-${number}` },
    spec: { publicKey, allowedIPs: [`10.5.7.${number}/32`] },
  };
}
