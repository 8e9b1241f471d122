/**
 * Runs the commands in docs/from-kilo.md against a real API server with Kilo's DaemonSet installed. There are
 * no kubelets, so the tests check scheduling constraints instead of pods.
 */
import assert from "node:assert/strict";
import { execFile, execFileSync } from "node:child_process";
import { mkdtemp, readFile, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { after, before, describe, it } from "node:test";
import { promisify } from "node:util";
import { PEER_CRD } from "../../../../src/api/index.ts";
import {
  CUSTOM_RESOURCE_DEFINITIONS,
  createKubeClient,
  DAEMON_SETS,
  isNotFound,
  type KubeClient,
  NODES,
} from "../../../../src/kube/index.ts";
import { configOf, kubeconfigOf, type RealServer, startServer } from "./servers.ts";

const IN_NAMESPACE = { namespace: "kube-system" };

/** The relevant parts of Kilo's manifests/kilo-kubeadm.yaml. */
const KILO = {
  metadata: { name: "kilo", ...IN_NAMESPACE },
  spec: {
    selector: { matchLabels: { "app.kubernetes.io/name": "kilo" } },
    template: {
      metadata: { labels: { "app.kubernetes.io/name": "kilo" } },
      spec: { containers: [{ name: "kilo", image: "squat/kilo:0.7.0", args: ["--hostname=$(NODE_NAME)"] }] },
    },
  },
};

interface Scheduling {
  readonly template: { readonly spec: { readonly affinity?: object; readonly nodeSelector?: object } };
}

describe("docs/from-kilo.md", () => {
  let server: RealServer;
  let admin: KubeClient;
  let folder: string;
  let commands: readonly string[];

  before(async () => {
    folder = await mkdtemp(join(tmpdir(), "kilomesh-from-kilo-"));
    server = await startServer();
    admin = createKubeClient({ config: configOf(server) });
    await writeFile(join(folder, "kubeconfig"), JSON.stringify(kubeconfigOf(server)));
    await admin.create(CUSTOM_RESOURCE_DEFINITIONS, PEER_CRD);
    await admin.create(DAEMON_SETS, KILO, IN_NAMESPACE);
    await admin.create(NODES, { metadata: { name: "a" } });
    const [, steps = ""] =
      /## Node by node\n([\s\S]*?)\nThe private key/.exec(await readFile("docs/from-kilo.md", "utf8")) ?? [];
    commands = steps.match(/(?:^ {7}.*\n)+/gm) ?? [];
    assert.equal(commands.length, 4);
  });

  after(async () => {
    admin?.close();
    await server?.close();
    await rm(folder, { recursive: true });
  });

  it("labelled nodes move from Kilo's DaemonSet to the chart's", async () => {
    for (const command of commands.slice(0, 3)) await runShell(command);
    const { affinity } = await schedulingOf("kilo");
    assert.match(JSON.stringify(affinity), /"key":"kilomesh","operator":"DoesNotExist"/);
    for (const name of ["kilomesh", "kilomesh-tunnel"])
      assert.deepEqual((await schedulingOf(name)).nodeSelector, {
        kilomesh: "yes",
        "kubernetes.io/os": "linux",
      });
    assert.equal((await admin.get(NODES, "a")).metadata.labels?.kilomesh, "yes");
  });

  it("the last step removes Kilo, selects all nodes and takes over the Peer CRD", async () => {
    await runShell(commands[3] ?? "");
    await assert.rejects(admin.get(DAEMON_SETS, "kilo", IN_NAMESPACE), isNotFound);
    assert.deepEqual((await schedulingOf("kilomesh")).nodeSelector, { "kubernetes.io/os": "linux" });
    const { metadata } = await admin.get(CUSTOM_RESOURCE_DEFINITIONS, PEER_CRD.metadata.name);
    assert.equal(metadata.annotations?.["meta.helm.sh/release-name"], "kilomesh");
  });

  it("the replacement for Kilo's kube-router.yaml passes strict validation", async () => {
    await runShell("kubectl apply --validate=strict -f docs/examples/kube-router.yaml");
    assert.ok(await admin.get(DAEMON_SETS, "kube-router", IN_NAMESPACE));
  });

  async function runShell(command: string): Promise<void> {
    const helm = execFileSync("sh", ["scripts/helm.sh"], { encoding: "utf8" }).trim();
    const env = {
      ...process.env,
      KUBECONFIG: join(folder, "kubeconfig"),
      PATH: `${dirname(helm)}:${process.env.PATH}`,
    };
    await promisify(execFile)("sh", ["-ec", command.replace("node NAME", "node a")], { env });
  }

  async function schedulingOf(name: string): Promise<Scheduling["template"]["spec"]> {
    const { spec } = await admin.get(DAEMON_SETS, name, IN_NAMESPACE);
    return (spec as unknown as Scheduling).template.spec;
  }
});
