/** Compares the forecast of a failure, which traces few paths, with traces of all paths. */
import assert from "node:assert/strict";
import { it } from "node:test";
import fc from "fast-check";
import type { PathGroup } from "../../../src/dashboard/api/index.ts";
import { failNode, forecastFailure } from "../../../src/dashboard/forecast/index.ts";
import { key, planInput } from "../../../src/mesh/fixtures.test-kit.ts";
import { type NodeObject, PEER_ANNOTATIONS, type PeerObject } from "../../../src/mesh/index.ts";
import { type TracedMesh, tracePath } from "../../../src/mesh/trace/index.ts";
import { clusters, objectsOf } from "./generators/clusters.ts";
import { runs } from "./runs.ts";

const peerDrafts = fc.array(
  fc.record({ hasEndpoint: fc.boolean(), gateways: fc.array(fc.nat(10), { maxLength: 2 }) }),
  { maxLength: 3 },
);

function withoutEndpoint({ metadata, ...rest }: NodeObject): NodeObject {
  const annotations = { ...metadata.annotations, "kilo.squat.ai/force-endpoint": "-" };
  return { ...rest, metadata: { ...metadata, annotations } };
}

/** A healthy cluster with Peers, in which some nodes have no endpoint. */
const scenes = fc
  .tuple(fc.oneof(clusters(), clusters({ failover: true })), fc.nat(255), peerDrafts)
  .map(([cluster, mask, drafts]) => {
    const nodes = objectsOf(cluster).nodes.map((node, i) => ((mask >> i) & 1 ? withoutEndpoint(node) : node));
    const peers = drafts.map(
      ({ hasEndpoint, gateways }, i): PeerObject => ({
        metadata: {
          name: `p${i}`,
          annotations: { [PEER_ANNOTATIONS.gateways]: gateways.map((n) => `n${n}`).join() },
        },
        spec: {
          publicKey: key(80 + i),
          allowedIPs: [`10.5.0.${i + 1}/32`, `fd00:5::${i + 1}/128`],
          endpoint: hasEndpoint ? { dnsOrIP: { ip: `198.51.100.${i + 1}` }, port: 51820 } : undefined,
        },
      }),
    );
    return planInput("", { nodes, peers, options: cluster.options });
  });

function reaches(mesh: TracedMesh, node: string, { kind, name }: PathGroup): boolean {
  const [from, to] = [
    mesh.podTerminal(node),
    kind === "Peer" ? mesh.peerTerminal(name) : mesh.podTerminal(name),
  ];
  return tracePath(mesh, from ?? assert.fail(node), to ?? assert.fail(name))?.reachable === true;
}

it("a forecast lists exactly the paths between pods and Peers that a failure breaks", () => {
  fc.assert(
    fc.property(scenes, (input) => {
      const ends = [
        ...input.nodes.map(({ metadata: { name } }) => ({ kind: "Node", name }) as const),
        ...input.peers.map(({ metadata: { name } }) => ({ kind: "Peer", name }) as const),
      ];
      const nodes = ends.filter(({ kind }) => kind === "Node");
      const { before } = failNode(input, "");
      const isGateway = (name: string) =>
        before.topology.segments.some(
          ({ leader, elected, members }) => members.length > 1 && [leader.name, elected.name].includes(name),
        );
      const covers = (group: PathGroup, end: PathGroup) =>
        group.kind === "Location"
          ? before.topology.segments.some(
              ({ name, members }) =>
                name === `location:${group.name}` && members.some((each) => each.name === end.name),
            )
          : group.name === end.name;
      // Other nodes carry no traffic but their own.
      for (const failed of nodes.filter(({ name }, i) => i === 0 || isGateway(name))) {
        const { after } = failNode(input, failed.name);
        const { lostPaths } = forecastFailure(input, failed.name);
        const isListed = (a: PathGroup, b: PathGroup) =>
          lostPaths.some(
            ({ from, to }) => covers(from, a) && (to.length === 0 || to.some((each) => covers(each, b))),
          );
        for (const a of nodes.filter((node) => node !== failed)) {
          for (const b of ends.filter((end) => end !== failed && end.name > a.name)) {
            const isLost = reaches(before, a.name, b) && !reaches(after, a.name, b);
            assert.equal(
              isListed(a, b) || isListed(b, a),
              isLost,
              `${a.name} to ${b.name} without ${failed.name}`,
            );
          }
        }
      }
    }),
    runs(30),
  );
});
