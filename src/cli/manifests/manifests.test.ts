import assert from "node:assert/strict";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { basename, join } from "node:path";
import { describe, it } from "node:test";
import { inspect } from "node:util";
import { InputError } from "../../runtime/index.ts";
import { processIo } from "../framework/io.ts";
import { encodeLines, type Lines } from "../framework/lines.ts";
import { loadObjects } from "./index.ts";

const NODE = "apiVersion: v1\nkind: Node\nmetadata: {name: a1}\n";
const PEER = "apiVersion: kilo.squat.ai/v1alpha1\nkind: Peer\nmetadata: {name: lap}\n";

describe("manifests", () => {
  it("are read from YAML documents, JSON, lists and several files", async () => {
    const { nodes, peers, ignored } = await load({
      "a.yaml": `---\n${NODE}---\n---\n${PEER}---\napiVersion: v1\nkind: Pod\n`,
      "b.json": JSON.stringify({ apiVersion: "v1", kind: "Node", metadata: { name: "a2" } }),
      "c.json": JSON.stringify({
        apiVersion: "v1",
        kind: "List",
        items: [{ apiVersion: "v1", kind: "Node", metadata: { name: "a3" } }],
      }),
      "d.yaml": "apiVersion: v1\nkind: NodeList\nitems: [{metadata: {name: a4}}]\n",
      "-": "apiVersion: kilo.squat.ai/v1alpha1\nkind: PeerList\nitems: [{metadata: {name: p2}}]\n",
    });
    assert.deepEqual(names(nodes), ["a1", "a2", "a3", "a4"]);
    assert.deepEqual(names(peers), ["lap", "p2"]);
    assert.deepEqual([...ignored], [["Pod", 1]]);
  });

  it("may be several JSON documents", async () => {
    const text =
      '{"apiVersion":"v1","kind":"Node","metadata":{"name":"a"}}\n---\n{"apiVersion":"v1","kind":"Node","metadata":{"name":"b"}}';
    assert.deepEqual(names((await load({ f: text })).nodes), ["a", "b"]);
  });

  it("ignore a Node or Peer of another API group", async () => {
    const { peers, ignored } = await load({ f: `${NODE}---\napiVersion: example.com/v1\nkind: Peer\n` });
    assert.equal(peers.length, 0);
    assert.deepEqual([...ignored.keys()], ["Peer.example.com/v1"]);
  });

  it("keep the old form of a Peer's endpoint", async () => {
    const { peers } = await load({ f: `${PEER}spec: {endpoint: {ip: 1.2.3.4, port: 51820}}\n` });
    assert.deepEqual(peers[0]?.spec?.endpoint, { ip: "1.2.3.4", port: 51820 });
  });

  it("treat null as absent or empty, and drop unused fields", async () => {
    const text =
      "apiVersion: v1\nkind: Node\nmetadata: {name: a, uid: null, labels: {x: null}}\nspec: {podCIDRs: [null], taints: 1}\nstatus: {addresses: [{type: ExternalIP}]}";
    assert.deepEqual((await load({ f: text })).nodes, [
      {
        metadata: { name: "a", labels: { x: "" } },
        spec: { podCIDRs: [""] },
        status: { addresses: [{ type: "ExternalIP", address: "" }] },
      },
    ]);
  });

  it("never show a preshared key in an error", async () => {
    const psk = "CAgICAgICAgICAgICAgICAgICAgICAgICAgICAgICAg=";
    const mistakes = [
      `spec:\n  presharedKey: ${psk}\n  allowedIPs: [10.5.0.1/32\n`,
      `spec:\n  presharedKey: ${psk}\n\tendpoint: {}\n`,
      `spec: {presharedKey:${psk}}\n`,
      `spec: {presharedKey\u00a0${psk}}\n`,
      `spec:\n  presharedKey: "${psk}\n`,
      `spec:\n  presharedKey: ${psk}: x\n`,
      `spec:\n  presharedKey: *${psk}\n`,
      `spec:\n  presharedKey: !${psk}!x y\n`,
      `spec:\n  presharedKey: [${psk}]\n`,
      `spec:\n  presharedKey: {${psk}: 1}\n`,
      `spec: ${psk}\n`,
      `spec: {presharedKey: 1234567890123456}\n`,
    ];
    for (const mistake of mistakes) {
      await assert.rejects(load({ f: `${PEER}${mistake}` }), (error) => {
        assert.ok(error instanceof InputError, mistake);
        assert.doesNotMatch(inspect(error, { depth: 9 }), /CAgICAgI|1234567890/, mistake);
        return true;
      });
    }
  });

  it("warn of what kubectl drops silently", async () => {
    for (const [text, warning] of [
      [`${NODE}${PEER}`, /^kg: warning: f, line 4: this key is repeated/],
      [`${NODE}...\n${PEER}`, /f, line 4: the text after \.\.\. is ignored/],
      [`${PEER}spec: {presharedKey: !vault x}`, /line 4: a tag is ignored/],
      [`${PEER}spec: {mtu: 1}`, /\(Peer lap\): spec has no field "mtu", so it is ignored/],
      [
        "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: clustermesh-accepts}",
        /did you mean clustermesh-accept\?/,
      ],
    ] as const)
      assert.match((await load({ f: text })).warnings, warning);
    assert.equal((await load({ f: `${NODE}---\n`.repeat(100) })).warnings.split("\n").length, 12);
  });

  it("let a later object replace one of the same name", async () => {
    const { peers, warnings } = await load({
      a: `${PEER}spec: {publicKey: a}`,
      b: `${PEER}spec: {presharedKey: b}`,
    });
    assert.deepEqual(peers, [{ metadata: { name: "lap" }, spec: { presharedKey: "b" } }]);
    assert.equal(warnings, "kg: warning: b document 1: Peer lap replaces the one in a document 1\n");
  });

  it("get distinct names from generateName", async () => {
    const text = `${PEER.replace("name: lap", "generateName: lap-")}---\n`;
    assert.deepEqual(names((await load({ f: text.repeat(2) })).peers), ["lap-00000", "lap-00001"]);
  });

  it("are read from a directory, and with -R from its subdirectories", async (t) => {
    const folder = mkdtempSync(join(tmpdir(), "kilomesh-manifests-"));
    t.after(() => rmSync(folder, { recursive: true }));
    mkdirSync(join(folder, "sub/empty"), { recursive: true });
    for (const file of ["b.yml", "a.yaml", "c.json", "d.txt", "sub/e.yaml"])
      writeFileSync(join(folder, file), NODE.replace("a1", basename(file)));
    const read = async (path: string, recursive = false) =>
      names((await loadObjects([path], processIo(), recursive)).nodes);
    assert.deepEqual(await read(folder), ["a.yaml", "b.yml", "c.json"]);
    assert.deepEqual(await read(folder, true), ["a.yaml", "b.yml", "c.json", "e.yaml"]);
    assert.deepEqual(await read(`${folder}/d.txt,${folder}/sub`), ["d.txt", "e.yaml"]);
    await assert.rejects(read(`${folder}/sub/empty`), /the directory has no .yaml, .yml or .json file/);
    await assert.rejects(read("https://example.com/a.yaml"), /cannot read a URL/);
  });

  it("are rejected with a suggestion for a near miss", async () => {
    for (const [text, suggestion] of [
      [`${PEER}spec: {allowedIps: []}`, 'spec has no field "allowedIps" (did you mean allowedIPs?)'],
      [`${PEER}spec: {public_key: a}`, "(did you mean publicKey?)"],
      [`${PEER}spec: {keepalive: 1}`, "(did you mean persistentKeepalive?)"],
      [`${PEER}spec: {endpoint: {dns: a}}`, "(did you mean spec.endpoint.dnsOrIP.dns?)"],
      [`${PEER}spec: {endpoint: {dnsOrIP: {port: 1}}}`, "(did you mean spec.endpoint.port?)"],
      [`${PEER}spec:\npublicKey: a`, 'the object has no field "publicKey" (did you mean spec.publicKey?)'],
      [`${PEER}Spec: {}`, "(did you mean spec?)"],
      [`${PEER}spec: {persistentKeepalive: 10s}`, "write only digits, without quotes or a unit"],
      [
        `${PEER}spec:\n  publicKey: a\n\u00a0\u00a0allowedIPs: []`,
        "(replace a non-breaking space (U+00A0) with a space)",
      ],
      [`${NODE}spec: {podCidr: a}`, "(did you mean podCIDR?)"],
      [`${NODE}spec: {annotations: {}}`, "(did you mean metadata.annotations?)"],
      [`${NODE}status: {adresses: []}`, "(did you mean addresses?)"],
      [NODE.replace("}", ", anotations: {}}"), "(did you mean annotations?)"],
      [NODE.replace("}", ", spec: {}}"), "(did you mean the top-level spec?)"],
      [
        NODE.replace("}", ", kilo.squat.ai/leader: a}"),
        "(indent it below metadata.annotations or metadata.labels)",
      ],
      [
        NODE.replace("}", ", labels: {region: no}}"),
        "YAML reads words such as true, yes, no and on as booleans",
      ],
      [NODE.replace("a1", "Node_1"), "(did you mean node-1?)"],
      [NODE.replace("kind", "Kind"), 'kind is missing (did you mean kind instead of "Kind"?)'],
      [NODE.replace("Node", "node"), 'there is no kind "node" (did you mean Node?)'],
      [NODE.replace("v1", "core/v1"), "(did you mean v1?)"],
      [PEER.replace("Peer", "Peers"), "(did you mean Peer?)"],
      [PEER.replace("squat.ai", "squat.io"), "(did you mean kilo.squat.ai/v1alpha1?)"],
      [PEER.replace("kilo.squat.ai", "kilomesh.io"), "(did you mean kilo.squat.ai/v1alpha1?)"],
      [PEER.replace("v1alpha1", "v1"), "(did you mean kilo.squat.ai/v1alpha1?)"],
      ["apiVersion: v1\nkind: List\nitem: []", 'items is missing (did you mean items instead of "item"?)'],
    ] as const) {
      await assert.rejects(load({ f: text }), (error: Error) => {
        assert.ok(error instanceof InputError && error.message.endsWith(suggestion), error.message);
        return true;
      });
    }
  });

  it("name the file, document and field in an error", async () => {
    const table: [string, RegExp][] = [
      ["", /cannot use f: no objects found/],
      ["a: [", /cannot read f, line \d+: not YAML or JSON: /],
      [`${NODE}---\n\n${NODE}\tspec: {}`, /cannot read f, line 9: not YAML or JSON: tab characters/],
      ['{"kind": "A"}\n{"kind": "B",\n"x" 1}', /cannot read f, line 3: not YAML or JSON: /],
      ["NAME   STATUS\na1     Ready", /run kubectl get with -o yaml/],
      ["- 1", /cannot read f document 1: expected an object, not a list/],
      ["just text", /cannot read f document 1: expected an object, not string/],
      [`${NODE}---\nkind: Node\n`, /cannot use f document 2: apiVersion is missing/],
      ["apiVersion: v1", /cannot use f document 1: kind is missing/],
      ["apiVersion: v1\nkind: List\nitems: 3", /f document 1: items of a List must be a list \(number\)/],
      ["apiVersion: v1\nkind: List\nitems: [3]", /f document 1 item 1: expected an object/],
      [
        "apiVersion: v1\nkind: List\nitems: [{kind: List, items: []}]",
        /f document 1 item 1: nested lists are not supported/,
      ],
      ["apiVersion: v1\nkind: Node", /f document 1 \(Node without name\): metadata.name is missing/],
      [
        "apiVersion: v1\nkind: Node\nmetadata: {name: a, annotations: {x/keep: 10}}",
        /\(Node a\): metadata.annotations\["x\/keep"\] must be a string, not a number \(10\): put it in quotes/,
      ],
      [`${NODE}spec: {podCIDR: [1]}`, /\(Node a1\): spec.podCIDR must be a string, not a list/],
      [`${NODE}spec: [1]`, /\(Node a1\): spec must be a mapping, not a list/],
      [`${PEER}spec: {allowedIPs: 10.0.0.0/8}`, /\(Peer lap\): spec.allowedIPs must be a list, not a string/],
      [`${PEER}spec: {allowedIPs: [10]}`, /\(Peer lap\): spec.allowedIPs\[0\] must be a string/],
      [`${PEER}spec: {endpoint: {port: 1.5}}`, /spec.endpoint.port must be an integer, not a number \(1.5\)/],
      [
        `${PEER}spec: {persistentKeepalive: "25"}`,
        /spec.persistentKeepalive must be an integer, not a string/,
      ],
    ];
    for (const [text, message] of table) {
      await assert.rejects(load({ f: text }), (error) => {
        assert.ok(error instanceof InputError, text);
        assert.match(error.message, message);
        return true;
      });
    }
  });
});

async function load(files: Readonly<Record<string, string>>) {
  const warnings: string[] = [];
  const objects = await loadObjects(Object.keys(files), {
    printError: (lines: Lines) => void warnings.push(encodeLines(lines)),
    readBytes: async (path) => Buffer.from(files[path] ?? ""),
  });
  return { ...objects, warnings: warnings.join("") };
}

function names(objects: readonly { readonly metadata: { readonly name: string } }[]): string[] {
  return objects.map(({ metadata }) => metadata.name);
}
