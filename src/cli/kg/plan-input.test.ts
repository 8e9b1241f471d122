/** The example files as people save and mistype them. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { describe, it } from "node:test";
import { kg, TWO_LOCATIONS } from "./program.test-kit.ts";

const CLEAN = `${readFileSync(TWO_LOCATIONS, "utf8")}---
apiVersion: kilo.squat.ai/v1alpha1
kind: Peer
metadata: {name: laptop}
spec:
  allowedIPs: [10.5.0.1/32]
  publicKey: BAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQ=
  persistentKeepalive: 10
`;

describe("the input of kg plan", () => {
  const plan = (input: string | Buffer, ...flags: string[]) =>
    kg(["plan", "-f", "-", "--hostname=a1", ...flags], input);
  const annotate = (node: string, annotation: string) =>
    CLEAN.replace(new RegExp(`name: ${node}\\n[^]*?annotations:\\n`), `$&    kilo.squat.ai/${annotation}\n`);
  const words = (text: string) => text.replaceAll(/\s+/g, " ");

  it("gives the same plan with a merge key, in UTF-16 and with CRLF", async () => {
    const peerPlan = (input: string | Buffer) => kg(["plan", "-f", "-", "--peer=laptop"], input);
    const expected = await peerPlan(CLEAN);
    assert.match(expected.stdout, /PersistentKeepalive = 10/);
    for (const input of [
      CLEAN.replace("persistentKeepalive: 10", "<<: { persistentKeepalive: 10 }"),
      Buffer.from(`\ufeff${CLEAN}`, "utf16le"),
      `\ufeff${CLEAN.replaceAll("\n", "\r\n")}`,
    ])
      assert.deepEqual(await peerPlan(input), expected);
  });

  it("is rejected for a misspelt field", async () => {
    const { status, stderr } = await plan(CLEAN.replace("persistentKeepalive", "persistentKeepAlive"));
    assert.equal(status, 1);
    assert.match(
      stderr,
      /\(Peer laptop\): spec has no field "persistentKeepAlive" \(did you mean persistentKeepalive\?\)/,
    );
  });

  it("is rejected for a non-breaking space, with its line", async () => {
    const { status, stderr } = await plan(CLEAN.replace("apiVersion: ", "apiVersion:\u00a0"));
    assert.equal(status, 1);
    assert.match(stderr, /standard input, line 4: .*non-breaking space \(U\+00A0\)/);
  });

  it("has a problem for a misspelt annotation, or a location with a space", async () => {
    const key = await plan(annotate("a1", 'persistent-keep-alive: "25"'));
    assert.match(
      words(key.stdout),
      /Node a1: .* did you mean "kilo.squat.ai\/persistent-keepalive"\? \(annotation-unknown\)/,
    );
    const value = await plan(annotate("a2", 'location: "A "'));
    assert.match(
      words(value.stdout),
      /Node a2: location "A " .* did you mean "A"\? \(annotation-suspicious\)/,
    );
  });

  it("may have capitals in a DNS name", async () => {
    const named = (name: string) =>
      plan(annotate("b1", `force-endpoint: ${name}:51820`), `--resolve=${name}=192.0.2.9`);
    const result = await named("Home.Example.org");
    assert.match(result.stdout, /Endpoint = 192.0.2.9:51820/);
    assert.deepEqual(result, await named("home.example.org"));
  });
});

describe("the input of kg clustermesh plan", () => {
  const folder = "docs/examples/clustermesh";
  const mesh = readFileSync(`${folder}/mesh.yaml`, "utf8");
  const clusters = [`--cluster=cluster-a=${folder}/a.yaml`, `--cluster=cluster-b=${folder}/b.yaml`];
  const plan = (input: string) => kg(["clustermesh", "plan", "-f", "-", ...clusters], input);

  it("may say yes for true", async () => {
    const result = await plan(mesh.replace("local: true", "local: yes"));
    assert.deepEqual([result.status, result.stderr], [0, ""]);
    assert.deepEqual(result, await plan(mesh));
  });

  it("is rejected for a name that Kubernetes rejects", async () => {
    const { status, stderr } = await plan(mesh.replace("name: production", "name: Production EU"));
    assert.equal(status, 1);
    assert.match(
      stderr,
      /metadata.name "Production EU" is invalid: .*lower-case.* \(did you mean production-eu\?\)/,
    );
  });

  it("gets warnings for misspelt annotations of the mesh and its Nodes", async () => {
    const annotated = mesh.replace(
      "metadata:",
      "metadata:\n  annotations: {kilo.squat.ai/confirm-removal: cluster-b}",
    );
    assert.match((await plan(annotated)).stderr, /did you mean kilomesh.io\/confirm-removal\?/);
    const nodes = readFileSync(`${folder}/a.yaml`, "utf8").replace("kilo.squat.ai/key", "kilo.squat.io/key");
    const { stderr } = await kg(
      ["clustermesh", "plan", "-f", `${folder}/mesh.yaml`, "--cluster=cluster-a=-"],
      nodes,
    );
    assert.match(stderr, /cluster cluster-a: Node .* did you mean "kilo.squat.ai\/key"\?/);
  });
});
