import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { Resource } from "../../kube/index.ts";
import { prefix } from "../../mesh/fixtures.test-kit.ts";
import {
  assertNotBlocked,
  buildEntry,
  type MemberWithNetworks,
  omittedFamilyWarnings,
  withEntries,
} from "./entries.ts";
import type { GivenNetworks } from "./networks.ts";

/** A dual-stack cluster with one node, whose ranges are derived from `n`. */
function member(name: string, n: number, networks: GivenNetworks = {}, objects: object = {}) {
  const command = [`--cluster-cidr=10.${n}.0.0/16,fd00:${n}::/56`];
  const lists: Record<string, object[]> = {
    nodes: [
      {
        metadata: { name: "n", annotations: { "kilo.squat.ai/wireguard-ip": `10.200.${n}.1/24` } },
        spec: { podCIDRs: [`10.${n}.1.0/24`, `fd00:${n}:0:1::/64`] },
      },
    ],
    pods: [{ spec: { containers: [{ command }] } }],
    servicecidrs: [{ spec: { cidrs: [`10.10${n}.0.0/16`, `fd00:10${n}::/112`] } }],
    ...objects,
  };
  const list = async ({ plural }: Resource) => ({ items: lists[plural] ?? [] });
  return { name, networks, client: { list, listPage: list } } as unknown as MemberWithNetworks;
}

async function join(...members: MemberWithNetworks[]) {
  const ref = { name: "m", namespace: "kilo", hub: members[0] ?? assert.fail() };
  const built = await Promise.all(members.map((each) => buildEntry(each, ref, undefined)));
  const mesh = withEntries(
    undefined,
    ref,
    built.map(({ entry }) => entry),
  );
  assertNotBlocked([], mesh, ref, built);
  return { networks: built[0]?.entry.allowedNetworks, warnings: built.flatMap(omittedFamilyWarnings) };
}

describe("joining dual-stack clusters", () => {
  it("discovers the pod and Service ranges of both families", async () => {
    assert.deepEqual(await join(member("a", 1), member("b", 2)), {
      networks: ["10.1.0.0/16", "fd00:1::/56", "10.200.1.0/24", "10.101.0.0/16", "fd00:101::/112"],
      warnings: [],
    });
  });

  it("takes a family from the nodes if kube-controller-manager does not allocate it", async () => {
    const pods = [{ spec: { containers: [{ command: ["--cluster-cidr=10.1.0.0/16"] }] } }];
    const { networks } = await join(member("a", 1, {}, { pods }), member("b", 2));
    assert.deepEqual(networks?.slice(0, 2), ["10.1.0.0/16", "fd00:1:0:1::/64"]);
  });

  it("names a family that is left out, but not Services that are not shared at all", async () => {
    const given = { pods: [prefix("10.1.0.0/16")], services: [] };
    assert.deepEqual((await join(member("a", 1, given), member("b", 2))).warnings, [
      "a shares its pods only over IPv4, and leaves out fd00:1::/56; to share both families, give --pods a=10.1.0.0/16,fd00:1::/56",
    ]);
  });

  it("rejects IPv6 pod ranges that overlap", async () => {
    const pods = [prefix("10.2.0.0/16"), prefix("fd00:1::/48")];
    await assert.rejects(
      join(member("a", 1), member("b", 2, { pods })),
      /the pod range of a \(fd00:1::\/56\) overlaps the pod range of b/,
    );
  });

  it("rejects a range that shadows the unshared family of another cluster's Services", async () => {
    const a = member("a", 1, { services: [prefix("10.101.0.0/16")] });
    const b = member("b", 2, { services: [prefix("fd00:101::/112")] });
    await assert.rejects(join(a, b), /b announces fd00:101::\/112, where a has services of its own/);
  });
});
