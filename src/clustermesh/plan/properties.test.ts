/** Invariants of the planner, checked on random inputs. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import fc from "fast-check";
import { containsAddress, overlaps, parseAddress, parsePrefix } from "../../ip/index.ts";
import { inputs, plain, RUNS, withStatus } from "./arbitraries.test-kit.ts";
import type { ClusterId, DesiredPeer, PlanInput } from "./model.ts";
import { idOf } from "./plan.test-kit.ts";
import { type ClustersPlan, planClusters } from "./plan.ts";

/** The desired Peers of all meshes and sources, by target. */
function peersByTarget(
  input: PlanInput,
): Map<ClusterId, { readonly source: string; readonly peer: DesiredPeer }[]> {
  const found = new Map<ClusterId, { source: string; peer: DesiredPeer }[]>();
  for (const [id, { members }] of planClusters(input).meshes) {
    for (const { name, targets } of members) {
      for (const [target, { peers }] of targets) {
        const all = [...peers.values()].map((peer) => ({ source: `${id}/${name}`, peer }));
        found.set(idOf(target), [...(found.get(idOf(target)) ?? []), ...all]);
      }
    }
  }
  return found;
}

describe("every plan", () => {
  it("is independent of earlier plans", () => {
    fc.assert(
      fc.property(
        fc.array(inputs, { minLength: 2, maxLength: 4 }),
        fc.array(fc.nat(), { maxLength: 6 }),
        (all, picks) => {
          // Mix in objects of earlier inputs, as happens when only one cluster changes.
          const mixed = picks.map((pick): PlanInput => {
            const [first, second] = [all[pick % all.length], all[(pick >> 3) % all.length]] as [
              PlanInput,
              PlanInput,
            ];
            const clusters = new Map(
              [...first.clusters].map(([id, each], i) => [
                id,
                ((pick >> i) & 1 ? second.clusters.get(id) : each) ?? each,
              ]),
            );
            return { meshes: pick & 4 ? second.meshes : first.meshes, clusters, holderOf: second.holderOf };
          });
          let previous: ClustersPlan | undefined;
          for (const input of [...all, ...mixed]) {
            previous = planClusters(input, previous);
            assert.deepEqual(plain(previous), plain(planClusters(input)));
          }
        },
      ),
      RUNS,
    );
  });

  it("is independent of the order of its input", () => {
    fc.assert(
      fc.property(inputs, (input) => {
        const clusters = [...input.clusters]
          .reverse()
          .map(([id, each]) => [id, { ...each, nodes: [...each.nodes].reverse() }] as const);
        const reversed = { ...input, meshes: [...input.meshes].reverse(), clusters: new Map(clusters) };
        assert.deepEqual(plain(planClusters(reversed)), plain(planClusters(input)));
      }),
      RUNS,
    );
  });

  it("is stable after the status has recorded it", () => {
    fc.assert(
      fc.property(inputs, (input) => {
        const first = planClusters(input);
        const recorded = { ...input, meshes: input.meshes.map((each) => withStatus(each, first)) };
        const second = planClusters(recorded, first);
        assert.deepEqual(plain(second), plain(planClusters(recorded)));
        if (input.meshes.length === 1) assert.deepEqual(plain(second), plain(first));
      }),
      RUNS,
    );
  });

  it("gives no target overlapping prefixes from different sources", () => {
    fc.assert(
      fc.property(inputs, (input) => {
        for (const [target, all] of peersByTarget(input)) {
          const owned = all.flatMap(({ source, peer }) => {
            const texts = JSON.parse(peer.text).spec.allowedIPs as string[];
            return texts.flatMap((text) => parsePrefix(text) ?? []).map((prefix) => ({ source, prefix }));
          });
          const overlapping = owned.filter((a) =>
            owned.some((b) => a.source !== b.source && overlaps(a.prefix, b.prefix)),
          );
          assert.deepEqual(overlapping, [], target);
        }
      }),
      RUNS,
    );
  });

  it("gives no target a key or a prefix twice", () => {
    fc.assert(
      fc.property(inputs, (input) => {
        for (const [target, all] of peersByTarget(input)) {
          const keys = all.map(({ peer }) => peer.publicKey);
          const prefixes = all.flatMap(({ peer }) => JSON.parse(peer.text).spec.allowedIPs as string[]);
          assert.deepEqual([...new Set(keys)], keys, `keys in ${target}`);
          assert.deepEqual([...new Set(prefixes)], prefixes, `prefixes in ${target}`);
        }
      }),
      RUNS,
    );
  });

  it("never routes a Peer's endpoint through a Peer of the same source", () => {
    fc.assert(
      fc.property(inputs, (input) => {
        for (const all of peersByTarget(input).values()) {
          for (const { source, peer } of all) {
            const endpoint = parseAddress(JSON.parse(peer.text).spec.endpoint?.dnsOrIP.ip ?? "");
            if (endpoint === undefined) continue;
            const siblings = all.filter((other) => other.source === source);
            const prefixes = siblings.flatMap(
              (other) => JSON.parse(other.peer.text).spec.allowedIPs as string[],
            );
            const enclosing = prefixes.filter((text) => {
              const prefix = parsePrefix(text);
              return prefix !== undefined && containsAddress(prefix, endpoint);
            });
            assert.deepEqual(enclosing, [], `${endpoint.text} of ${peer.name}`);
          }
        }
      }),
      RUNS,
    );
  });
});
