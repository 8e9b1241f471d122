/** Runs the built kgctl on a real API server, and feeds its output to kubectl and Graphviz. */
import assert from "node:assert/strict";
import { mkdtemp, readFile, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { after, before, describe, it } from "node:test";
import { PEER_CRD } from "../../../../src/api/index.ts";
import { sampleMesh } from "../../../../src/cli/kgctl/showconf/mesh.test-kit.ts";
import { executeLocally } from "../../../../src/lab/hosts/command.ts";
import { renderGraph } from "../../../../src/linux/graphviz/index.ts";
import type { NodeSketch } from "../../../../src/mesh/fixtures.test-kit.ts";
import { kubeconfigOf, type RealServer, startServer } from "./servers.ts";

describe("kube-apiserver: kgctl showconf and graph", () => {
  let server: RealServer;
  let folder: string;

  before(async () => {
    folder = await mkdtemp(join(tmpdir(), "kilomesh-showconf-"));
    server = await startServer();
    await writeFile(join(folder, "kubeconfig"), JSON.stringify(kubeconfigOf(server)));
    await output("kubectl apply -f -", JSON.stringify(PEER_CRD));
    await output(`kubectl wait --for=condition=Established crd/${PEER_CRD.metadata.name}`);
  });

  after(async () => {
    await server?.close();
    await rm(folder, { recursive: true });
  });

  it("kubectl applies every kind of exported Peer under strict validation, and loses nothing", async () => {
    // YAML would read this name as a number.
    await applyMesh({ "west-1": { name: "1e3", keepalive: 25 } });
    for (const subject of ["node east-2", "node 1e3", "node edge", "peer lap", "peer office"]) {
      const show = `kgctl showconf ${subject} --as-peer --allowed-ips 10.96.0.0/12,fd00:96::/112 -o`;
      const apply = "kubectl apply --validate=strict --dry-run=server -o json -f -";
      const json = await output(`${show} json`);
      const expected = JSON.parse(json);
      assert.deepEqual(expected.spec.allowedIPs.slice(-2), ["10.96.0.0/12", "fd00:96::/112"]);
      for (const text of [json, await output(`${show} yaml`)]) {
        const { metadata, spec } = JSON.parse(await output(apply, text));
        assert.deepEqual([metadata.name, spec], [subject.split(" ")[1], expected.spec]);
      }
    }
    await output("kubectl delete node 1e3");
  });

  it("Kilo's command lines print the golden files", async () => {
    await applyMesh();
    for (const [file, command] of [
      ["graph.dot", "kgctl --backend kubernetes --mesh-granularity=auto graph"],
      ["graph.mmd", "kgctl graph -o mermaid"],
      ["graph.json", "kgctl graph -o=json"],
      ["showconf-node.conf", "kgctl --port 51820 showconf node east-2"],
      ["showconf-peer.conf", "kgctl showconf peer lap"],
      ["showconf-peer.as-peer.yaml", "kgctl showconf --as-peer -oyaml peer lap"],
    ] as const)
      assert.equal(await output(command), await readFile(`test/golden/kgctl/${file}`, "utf8"), command);
  });

  it("errors and warnings go to standard error", async () => {
    await applyMesh();
    const follower = await shell("kgctl showconf node east-1 --as-peer -o yaml");
    assert.deepEqual([follower.status, follower.stdout], [1, ""]);
    assert.match(follower.stderr, /^kgctl: Node east-1 is not a leader.* is east-2\n$/);
    const ignored = await shell("kgctl showconf peer lap -o yaml");
    assert.match(ignored.stdout, /^\[Peer\]\n/);
    assert.match(ignored.stderr, /^kgctl: warning: --output is ignored without --as-peer$/m);
    assert.equal((await shell("kgctl showconf peer lap --as-peer --allowed-ips 10.0.0.1")).status, 2);
    const slow = await shell("kgctl graph -o svg --timeout 1ms");
    assert.deepEqual([slow.status, slow.stdout], [1, ""]);
    assert.match(slow.stderr, /^kgctl: cannot render the graph: layout circo took over 0.001 s/m);
  });

  it("dot and the built-in Graphviz draw a location with markup as text", async () => {
    await applyMesh({ "west-1": { location: '"]; <b>x</b> &lt; \\N\x1b \\' } });
    const drawn = ">location:&quot;]; &lt;b&gt;x&lt;/b&gt; &amp;lt; \\N\\u001b \\</text>";
    for (const command of [
      "kgctl graph | dot -Tsvg",
      "kgctl graph -o svg",
      "kgctl graph -o svg --layout fdp",
    ]) {
      const svg = await output(command);
      assert.ok(svg.includes(drawn), `${command}:\n${svg}`);
      assert.deepEqual([svg.match(/class="node"/g)?.length, svg.match(/class="edge"/g)?.length], [6, 10]);
    }
  });

  it("a failure of Graphviz is reported in one line", async () => {
    const options = { format: "svg", layout: "dot", timeoutMs: 60_000 } as const;
    await assert.rejects(renderGraph("digraph {", { ...options, program: resolve("dist/graphviz.cjs") }), {
      message: /^cannot render the graph: syntax error[^\n]*$/,
    });
    await assert.rejects(renderGraph("digraph {}", { ...options, program: join(folder, "missing.cjs") }), {
      message: /^cannot render the graph: Cannot find module '.*missing\.cjs'$/,
    });
  });

  async function applyMesh(changes: Record<string, Partial<NodeSketch>> = {}): Promise<void> {
    const { nodes, peers } = sampleMesh(changes, Math.floor(Date.now() / 1000));
    const items = [
      ...nodes.map((node) => ({ apiVersion: "v1", kind: "Node", ...node })),
      ...peers.map((peer) => ({ apiVersion: "kilo.squat.ai/v1alpha1", kind: "Peer", ...peer })),
    ];
    await output("kubectl apply -f -", JSON.stringify({ apiVersion: "v1", kind: "List", items }));
  }

  function shell(command: string, input = "") {
    const environment = {
      PATH: `${resolve("bin")}:${process.env.PATH}`,
      HOME: folder,
      KUBECONFIG: join(folder, "kubeconfig"),
    };
    return executeLocally(["sh", "-ec", command], { environment, input });
  }

  async function output(command: string, input = ""): Promise<string> {
    const { status, stdout, stderr } = await shell(command, input);
    assert.equal(status, 0, `${command}: ${stderr}`);
    return stdout;
  }
});
