import assert from "node:assert/strict";
import { readFile, writeFile } from "node:fs/promises";
import { describe, it } from "node:test";
import { kg } from "./program.test-kit.ts";

const FOLDER = "docs/examples/clustermesh";
const MESH = `${FOLDER}/mesh.yaml`;
const A = `cluster-a=${FOLDER}/a.yaml`;
const B = `cluster-b=${FOLDER}/b.yaml`;
/** Objects, but no nodes. */
const NO_NODES = MESH;
const GOLDEN = "test/golden/clustermesh.txt";

describe("kg clustermesh plan", () => {
  it("prints each cluster's Peers, compared with the existing ones", async () => {
    const { status, stdout, stderr } = await plan(["-f", MESH, "--cluster", A, "--cluster", B]);
    assert.deepEqual({ status, stderr }, { status: 0, stderr: "" });
    if (process.env.UPDATE_GOLDEN !== undefined) await writeFile(GOLDEN, stdout);
    assert.equal(stdout, await readFile(GOLDEN, "utf8"));
  });

  it("names the clusters whose objects are missing", async () => {
    const { status, stdout } = await plan(["-f", MESH, "--cluster", A]);
    assert.equal(status, 0);
    assert.match(stdout, /Not planned:\n {2}cluster-b: pass its objects with --cluster cluster-b=FILE\n/);
    assert.match(stdout, /Peers in cluster-a:\n {2}\(unknown: the objects of cluster-b are missing\)/);
  });

  it("rejects overlapping networks and a misspelled field", async () => {
    const mesh = await readFile(MESH, "utf8");
    const overlap = await plan(["-f", "-"], mesh.replace("10.112.0.0/12", "10.96.0.0/12"));
    assert.equal(overlap.status, 3);
    assert.match(overlap.stdout, /NOTHING WOULD BE WRITTEN\n {2}CIDROverlap: .*10\.96\.0\.0\/12/);
    const typo = await plan(["-f", "-"], mesh.replace("allowedNetworks", "allowedNetwork"));
    assert.equal(typo.status, 1);
    assert.match(typo.stderr, /no field "allowedNetwork" \(did you mean allowedNetworks\?\)/);
  });

  it("writes nothing to a mismatched cluster, and keeps its Peers elsewhere", async () => {
    const { stdout } = await plan(["-f", MESH, "--cluster", A, "--cluster", `cluster-b=${FOLDER}/a.yaml`]);
    assert.match(
      stdout.replaceAll(/\n +/g, " "),
      /Peers in cluster-a: = production--cluster-b--b1, kept: .*another cluster\n\nPeers in cluster-b: NOTHING WOULD BE WRITTEN: .* 10\.2\.0\.0\/16, .*pass the objects of cluster-b, or/,
    );
  });

  it("removes a Peer if its entry is gone, its removal is confirmed, or its mesh is being deleted", async () => {
    const mesh = await readFile(MESH, "utf8");
    const inA = async (text: string, ...more: string[]) => {
      const { stdout } = await plan(["-f", "-", "--cluster", A, ...more], text);
      return /Peers in cluster-a:\n(.*?)\n\n/s.exec(stdout)?.[1];
    };
    const renamed = mesh.replace("name: cluster-b\n", "name: cluster-c\n");
    const after = await inA(renamed, "--cluster", B.replace("cluster-b=", "cluster-c="));
    assert.match(after ?? "", /^ {2}- production--cluster-b--b1$/m);
    assert.doesNotMatch((await inA(renamed)) ?? "", /- production/, "of cluster-c nothing is known");
    const deleted = mesh.replace("metadata:\n", 'metadata:\n  deletionTimestamp: "2026-01-01T00:00:00Z"\n');
    assert.equal(await inA(deleted), "  - production--cluster-b--b1");

    const files = ["-f", "-", "--cluster", A, "--cluster", `cluster-b=${NO_NODES}`];
    assert.match((await plan(files, mesh)).stdout, /- production--cluster-b--b1, after a minute/);
    const confirmed = mesh.replace(
      "metadata:\n",
      "metadata:\n  annotations: { kilomesh.io/confirm-removal: cluster-b }\n",
    );
    assert.match((await plan(files, confirmed)).stdout, /- production--cluster-b--b1\n/);
  });

  it("reports a name conflict and keeps the other owner's Peer", async () => {
    const cluster = await readFile(`${FOLDER}/a.yaml`, "utf8");
    const foreign = cluster.replace(
      "kilo-clustermesh.io/mesh: production",
      "kilo-clustermesh.io/mesh: other",
    );
    const args = ["-f", MESH, "--cluster", "cluster-a=-", "--cluster", B];
    const { stdout } = await plan(args, foreign);
    assert.match(stdout, /Peers in cluster-a:\n {2}\(none\)/);
    assert.match(stdout, /cluster-b in cluster-a: Conflict: /);
  });

  it("explains missing and invalid arguments", async () => {
    assert.match((await plan([])).stderr, /-f FILE is required/);
    const { status, stderr } = await plan(["-f", MESH, "--cluster", `b=${FOLDER}/b.yaml`]);
    assert.equal(status, 2);
    assert.match(stderr, /expected one of the clusters cluster-a, cluster-b \(b\)/);
    assert.match((await plan(["-f", `${FOLDER}/a.yaml`])).stderr, /no ClusterMesh found/);
  });
});

function plan(args: readonly string[], standardInput?: string) {
  return kg(["clustermesh", "plan", ...args], standardInput);
}
