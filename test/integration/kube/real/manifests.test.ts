/** Compares the manifest reader with kubectl, and its verdicts with those of a real API server. */
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, describe, it } from "node:test";
import { PEER_CRD } from "../../../../src/api/index.ts";
import { processIo } from "../../../../src/cli/framework/io.ts";
import { encodeLines, type Lines } from "../../../../src/cli/framework/lines.ts";
import { readDocuments } from "../../../../src/cli/manifests/documents.ts";
import { loadObjects } from "../../../../src/cli/manifests/index.ts";
import { decodeText } from "../../../../src/kube/yaml/index.ts";
import { InputError } from "../../../../src/runtime/index.ts";
import { kubeconfigOf, type RealServer, startServer } from "./servers.ts";

const folder = mkdtempSync(join(tmpdir(), "kilomesh-manifests-"));
const kubeconfig = join(folder, "kubeconfig");
after(() => rmSync(folder, { recursive: true }));

function kubectl(args: readonly string[], input: string | Buffer = "") {
  const flags = [`--kubeconfig=${kubeconfig}`, `--cache-dir=${join(folder, "cache")}`];
  const result = spawnSync("kubectl", [...flags, ...args], { input, encoding: "utf8" });
  assert.ifError(result.error);
  return result;
}

const HEAD = "apiVersion: example.com/v1\nkind: Thing\nmetadata: {name: a}\n";
const OBJECT =
  '{"apiVersion": "example.com/v1", "kind": "Thing", "metadata": {"name": "a"}, "x": "}\\"{\\\\"}';

const SCALARS = `y Y n yes No ON off oN yES true TRUE tRue ~ null Null nULL 0 -0 +1 010 -010 08 0o17 0O17 0x1F
  -0x1f 0b101 0b2 1_000 1__0 _1 0x_1 1. .5 -.5 1e3 1E+3 1e 12e4567 1.0 0.1e-2 1.2.3 1:30 51820:1 2001-12-14
  2001-12-14T21:59:43Z 9007199254740991 + . -.x << = fd00::1/64 a#b é`.split(/\s+/);

const ACCEPTED: Readonly<Record<string, string | Buffer>> = {
  scalars: `${HEAD}x:\n${SCALARS.map((text) => `- ${text}\n- "${text}"\n`).join("")}`,
  keys: `${HEAD}x: {1: a, 0x10: b, 1.5: c, yes: d, "no": e, 2001-12-14: f, "<<": g, ? h : i, j}`,
  tags: `${HEAD}x: [!!str 1, !!int "2", !!float 3, !!bool "yes", !!null "", !!binary aGk=, !x 4, ! 5, !x {a: 1}, !!set {a}]`,
  "repeated keys": `${HEAD}x: {a: 1}\nx: {b: 2}`,
  "merge keys": `${HEAD}a: &a {p: 1, q: 1}\nb: &b {q: 2, r: 2}\nc: {<<: [*a, *b], r: 3}\nd: {p: 4, <<: *a}\ne: {<<: *a, <<: *b}`,
  anchors: `${HEAD}a: &x 1\nb: *x\nc: &x [2]\nd: *x\n&k e: 1\nf: *k`,
  "block scalars": `${HEAD}a: |\n  x\n\n  y\nb: >-\n  x\n  y\nc: |+\n  x\n\nd: x\n  y\ne: |\n  x`,
  escapes: `${HEAD}a: "\\x41\\u00e9\\_\\t\\\n  b"\nb: 'it''s'`,
  "unindented brackets and quotes": `${HEAD}x:\n  a: [\n  1,\n2,\n  ]\n  b: {\n  c: 1\n}\n  d: "e\nf"`,
  "tabs as separators": `${HEAD}a:\t1\t# c\nb: [1,\t2]\t\nc:\t["\t",\t{d:\t1}]`,
  "empty documents": `# c\n---\n---\n${HEAD}--- # c\n# c\n---#c\nnull\n---  \n${HEAD}---`,
  "an end marker": `${HEAD}...\nx: 1\n---\n${HEAD}...\n`,
  CRLF: `---\n${HEAD}a: |\n  x\n  y\n---\n${HEAD}`.replaceAll("\n", "\r\n"),
  "UTF-8 with marks": `\ufeff${HEAD}---\n\ufeff${HEAD}`,
  "UTF-16LE": Buffer.from(`\ufeff${HEAD}x: é\u{1f600}\n---\n${HEAD}`, "utf16le"),
  "UTF-16BE JSON": Buffer.from(`\ufeff${OBJECT}`, "utf16le").swap16(),
  "Latin-1": Buffer.from(`# é\n${HEAD}x: é`, "latin1"),
  "a JSON stream": `\t${OBJECT}${OBJECT}\r\nnull\n${OBJECT}`,
  "JSON after YAML": `${HEAD}---\n${OBJECT}`,
  "a List": `kind: List\napiVersion: v1\nitems: [${OBJECT}, ${OBJECT}]\n---\nkind: List\napiVersion: v1\nitems:\n`,
  "a typed list": "kind: ThingList\napiVersion: example.com/v1\nitems:\n- metadata: {name: a}",
};

const REJECTED = [
  `${HEAD}x: .inf`,
  `${HEAD}~: 1`,
  `${HEAD}[a]: 1`,
  `${HEAD}x: {{ a }}`,
  `${HEAD}x: !!int a`,
  `${HEAD}x: &a [*a]`,
  `${HEAD}x: &a 1\n---\n${HEAD}x: *a`,
  `${HEAD}<<: 1`,
  `${HEAD}x:\n\ty: 1`,
  `${HEAD}x: "a\n---\nb"`,
  `${HEAD}x:\u00a01\ny: 1`,
  `[${OBJECT}]`,
  OBJECT.slice(0, -1),
];

describe("kubectl and the manifest reader", () => {
  before(() => writeFileSync(kubeconfig, ""));
  const print = (input: string | Buffer) =>
    kubectl(["label", "--local", "-f", "-", "-o", "json", "seen=1"], input);
  const read = (input: string | Buffer) =>
    readDocuments("f", decodeText(Buffer.from(input))).map(({ value }) => value);

  for (const [name, input] of Object.entries(ACCEPTED)) {
    it(`agree on ${name}`, () => {
      const { status, stdout, stderr } = print(input);
      assert.equal(status, 0, stderr);
      const expected = stdout
        .split(/(?<=^\})\n/m)
        .filter(Boolean)
        .map((text) => JSON.parse(text));
      for (const { metadata } of expected) delete metadata.labels;
      assert.deepEqual(read(input), expected);
    });
  }

  it("reject the same text", () => {
    for (const input of REJECTED) {
      assert.equal(print(input).status, 1, input);
      assert.throws(() => read(input), InputError, input);
    }
  });

  it("read the same files of a directory, in the same order", async () => {
    const top = join(folder, "top");
    mkdirSync(join(top, "b"), { recursive: true });
    for (const [index, file] of ["c.yml", "a.json", "Z.yaml", ".d.yaml", "e.YAML", "f", "b/g.yaml"].entries())
      writeFileSync(join(top, file), `apiVersion: v1\nkind: Node\nmetadata: {name: n${index}}`);
    for (const recursive of [false, true]) {
      const { stdout } = kubectl([
        "label",
        "--local",
        "-f",
        top,
        `--recursive=${recursive}`,
        "-o",
        "name",
        "a=b",
      ]);
      const { nodes } = await loadObjects([top], processIo(), recursive);
      assert.equal(nodes.map(({ metadata }) => `node/${metadata.name}\n`).join(""), stdout);
    }
  });
});

describe("kubectl apply and the manifest reader", () => {
  let server: RealServer;
  before(async () => {
    server = await startServer();
    writeFileSync(kubeconfig, JSON.stringify(kubeconfigOf(server)));
    kubectl(["create", "-f", "-"], JSON.stringify(PEER_CRD));
    assert.equal(kubectl(["wait", "--for=condition=Established", `crd/${PEER_CRD.metadata.name}`]).status, 0);
  });
  after(() => server?.close());

  const NODE = "apiVersion: v1\nkind: Node\nmetadata:\n  name: a\n";
  const PEER = `apiVersion: kilo.squat.ai/v1alpha1\nkind: Peer\nmetadata: {name: p}\nspec:
  allowedIPs: [10.5.0.1/32]\n  publicKey: BAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQ=\n`;

  async function load(text: string) {
    const warnings: string[] = [];
    const io = {
      readBytes: async () => Buffer.from(text),
      printError: (lines: Lines) => void warnings.push(encodeLines(lines)),
    };
    return { ...(await loadObjects(["-"], io)), warnings };
  }

  it("end with the same objects, and a dump of them gives no warning", async () => {
    const text = [
      `${NODE}  annotations: {kilo.squat.ai/leader: 2001-12-14}\nspec: {podCIDR: 10.2.0.0/24, unschedulable: on}\n`,
      `${PEER}  presharedKey: replaced\n`,
      `${PEER}  <<: {persistentKeepalive: 025}\n  endpoint: {dnsOrIP: {ip: 192.0.2.1}, port: 51_820}\n`,
    ].join("---\n");
    const applied = kubectl(["apply", "-f", "-"], text);
    assert.equal(applied.status, 0, applied.stderr);
    const read = await load(text);
    for (const format of ["yaml", "json"]) {
      const stored = await load(
        kubectl(["get", "nodes,peers", "--show-managed-fields", "-o", format]).stdout,
      );
      assert.deepEqual(stored.warnings, []);
      assert.equal(stored.peers[0]?.spec?.persistentKeepalive, 21);
      assert.deepEqual(
        read.peers.map(({ spec }) => spec),
        stored.peers.map(({ spec }) => spec),
      );
      for (const { nodes } of [read, stored])
        assert.equal(nodes[0]?.metadata.annotations?.["kilo.squat.ai/leader"], "2001-12-14");
    }
  });

  it("reject the same near misses", async () => {
    for (const text of [
      `${PEER}  persistentKeepAlive: 10`,
      `${PEER}  persistentKeepalive: "10"`,
      `${PEER}persistentKeepalive: 10`,
      PEER.replace("Peer", "peer"),
      PEER.replace("v1alpha1", "v1"),
      PEER.replace("name: p", "name: My Laptop"),
      `${NODE}spec: {podCidr: 10.2.0.0/24}`,
      `${NODE}  annotations: {kilo.squat.ai/leader: true}`,
      `${NODE}  annotation: {a: b}`,
    ].map((each) => each.replace(/name: [ap]\b/, "name: new"))) {
      assert.equal(kubectl(["apply", "--dry-run=server", "-f", "-"], text).status, 1, text);
      await assert.rejects(load(text), InputError, text);
    }
  });
});
