/** A cluster limits the prefixes that ClusterMesh Peers may bring in from other clusters. */
import assert from "node:assert/strict";
import test from "node:test";
import { KP, peer } from "../fixtures.test-kit.ts";
import { CLUSTERMESH_LABELS } from "../names.ts";
import { readAcceptance } from "./acceptance.ts";
import { peerFacts } from "./peer.ts";
import { whyPeerNotReady } from "./readiness.ts";

const { acceptance } = readAcceptance({ b: "10.2.0.0/16" });

function read(
  allowedIPs: readonly string[],
  labels?: Readonly<Record<string, string>>,
  accepts = acceptance,
) {
  const object = peer("p", { publicKey: KP, allowedIPs });
  const { facts, problems } = peerFacts({ ...object, metadata: { name: "p", labels } }, accepts);
  return {
    allowed: facts.allowedIPs.map(({ text }) => text),
    written: facts.writtenAllowedIPs.map(({ text }) => text),
    problems: problems.map(({ reason, message }) => `${reason}: ${message}`),
    why: whyPeerNotReady(facts)?.reason,
  };
}

const FROM_B = { [CLUSTERMESH_LABELS.mesh]: "m", [CLUSTERMESH_LABELS.source]: "b" };

test("a ClusterMesh Peer keeps only its accepted prefixes, and the others are reported", () => {
  const { allowed, written, problems, why } = read(["10.2.1.0/24", "10.96.0.0/12"], FROM_B);
  assert.deepEqual([allowed, written, why], [["10.2.1.0/24"], ["10.2.1.0/24"], undefined]);
  const expected =
    'this cluster does not accept 10.96.0.0/12 from cluster "b" (ConfigMap clustermesh-accept)';
  assert.deepEqual(problems, [`peer-not-accepted: ${expected}`]);
});

test("a rejection mentions invalid entries in the accept list", () => {
  const mistyped = readAcceptance({ b: "10.2.0.0.0/16" }).acceptance;
  const expected = '(ConfigMap clustermesh-accept, in which "10.2.0.0.0/16" is not a valid CIDR)';
  assert.ok(read(["10.2.1.0/24"], FROM_B, mistyped).problems[0]?.endsWith(expected));
});

test("a Peer with no accepted prefix is excluded", () => {
  assert.equal(read(["0.0.0.0/0", "10.3.0.0/16"], FROM_B).why, "peer-without-allowed-ips");
  assert.equal(
    read(["10.2.1.0/24"], { ...FROM_B, [CLUSTERMESH_LABELS.source]: "c" }).why,
    "peer-without-allowed-ips",
  );
});

test("host bits are cleared before a prefix is checked", () => {
  assert.deepEqual(read(["10.2.0.1/8"], FROM_B).allowed, []);
  assert.deepEqual(read(["10.2.7.9/24"], FROM_B).allowed, ["10.2.7.0/24"]);
});

test("a ClusterMesh Peer without a source label has no accepted prefixes", () => {
  for (const label of Object.values(CLUSTERMESH_LABELS).filter((name) => name !== CLUSTERMESH_LABELS.source))
    assert.deepEqual(read(["10.2.1.0/24"], { [label]: "x" }).allowed, [], label);
});

test("other Peers are not restricted, and nothing is restricted without a list", () => {
  assert.deepEqual(read(["10.3.0.0/16"]).allowed, ["10.3.0.0/16"]);
  assert.deepEqual(read(["10.3.0.0/16"], { app: "x" }).allowed, ["10.3.0.0/16"]);
  const { facts } = peerFacts({
    ...peer("p", { allowedIPs: ["10.3.0.0/16"] }),
    metadata: { name: "p", labels: FROM_B },
  });
  assert.equal(facts.allowedIPs.length, 1);
});
