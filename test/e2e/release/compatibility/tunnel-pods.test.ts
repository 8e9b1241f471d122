/**
 * Upgrades the released chart and manifest on a real API server, which runs no controllers. The DaemonSet
 * controller restarts a pod if the strategy is RollingUpdate and the pod is not of the current template.
 */
import assert from "node:assert/strict";
import { execFile, execFileSync } from "node:child_process";
import { mkdtemp, readFile, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { after, afterEach, before, describe, it } from "node:test";
import { promisify } from "node:util";
import { kubeconfigOf, type RealServer, startServer } from "../../../integration/kube/real/servers.ts";
import { CURRENT, RELEASED } from "./released.ts";

const HELM = execFileSync("sh", ["scripts/helm.sh"], { encoding: "utf8" }).trim();
const TUNNEL = "daemonset/kilomesh-tunnel";

describe("an upgrade from the release restarts no tunnel pod", () => {
  let server: RealServer;
  let folder: string;
  before(async () => {
    folder = await mkdtemp(join(tmpdir(), "kilomesh-upgrade-"));
    server = await startServer();
    await writeFile(join(folder, "kubeconfig"), JSON.stringify(kubeconfigOf(server)));
  });
  afterEach(() => helm("uninstall", undefined, "--ignore-not-found"));
  after(async () => {
    await server?.close();
    await rm(folder, { recursive: true });
  });

  it("with the default values, because the pods' template stays the same", async () => {
    await helm("install", RELEASED);
    await setUpToDate(3);
    const { template } = await tunnel();
    for (const flags of [["--reuse-values"], []]) {
      await helm("upgrade", CURRENT, ...flags, "--set=image.tag=next");
      assert.deepEqual((await tunnel()).template, template);
    }
  });

  it("from OnDelete, although pods are out of date or their settings change, until the user asks", async () => {
    // A chart without that value always uses OnDelete.
    const hasValue = /updateStrategy/.test(await readFile(`${RELEASED}/charts/kilomesh/values.yaml`, "utf8"));
    await helm("install", RELEASED, ...(hasValue ? ["--set=tunnel.updateStrategy=OnDelete"] : []));
    await setUpToDate(1);
    for (const value of ["image.tag=next", "image.repository=moved/kg"]) {
      await helm("upgrade", CURRENT, `--set-string=${value}`);
      assert.equal((await tunnel()).updateStrategy.type, "OnDelete", value);
    }
    await helm("upgrade", CURRENT, "--set=tunnel.updateStrategy=RollingUpdate");
    assert.equal((await tunnel()).updateStrategy.type, "RollingUpdate");
  });

  it("unless the interface is renamed, which only a new pod can serve", async () => {
    await helm("install", CURRENT, "--set=tunnel.updateStrategy=OnDelete");
    await helm("upgrade", CURRENT, "--set=mesh.interface=wg1");
    assert.equal((await tunnel()).updateStrategy.type, "RollingUpdate");
  });

  it("with kubectl apply", async () => {
    for (const version of [RELEASED, CURRENT])
      await kubectl("apply", "--filename", `${version}/deploy/kubeadm.yaml`);
    assert.equal((await tunnel()).updateStrategy.type, "OnDelete");
  });

  /** Of three ready pods. */
  function setUpToDate(updatedNumberScheduled: number) {
    const status = { currentNumberScheduled: 3, numberReady: 3, updatedNumberScheduled };
    return kubectl("patch", TUNNEL, "--subresource=status", `--patch=${JSON.stringify({ status })}`);
  }

  async function tunnel(): Promise<{ template: unknown; updateStrategy: { type: string } }> {
    return JSON.parse(await kubectl("get", TUNNEL, "--output=json")).spec;
  }

  function helm(subcommand: string, version?: string, ...args: readonly string[]) {
    const chart = version === undefined ? [] : [`${version}/charts/kilomesh`];
    return run(HELM, [subcommand, "kilomesh", ...chart, "--no-hooks", ...args]);
  }

  function kubectl(...args: readonly string[]) {
    return run(join(dirname(HELM), "kubectl"), args);
  }

  async function run(program: string, args: readonly string[]): Promise<string> {
    const kubeconfig = `--kubeconfig=${join(folder, "kubeconfig")}`;
    // The manifest has objects in several namespaces.
    const namespace = args[0] === "apply" ? [] : ["--namespace=kube-system"];
    return (await promisify(execFile)(program, [...args, kubeconfig, ...namespace])).stdout;
  }
});
