/** Runs the built `kg` against a real API server under a service account, as a pod would. */
import { spawn } from "node:child_process";
import { readFile, writeFile } from "node:fs/promises";
import { join, resolve } from "node:path";
import { loadAll } from "js-yaml";
import type { KubeClient, KubeObject } from "../../../../src/kube/index.ts";
import type { RealServer } from "./servers.ts";

export interface Account {
  readonly namespace: string;
  readonly name: string;
}

export interface RunningProgram {
  /** Returns stdout and stderr so far. */
  output(): string;
  stop(): Promise<unknown>;
}

/** Creates the objects in a manifest file. `edit` adapts them to a cluster without kubelets. */
export async function applyManifest(
  { cluster }: RealServer,
  file: string,
  edit: (object: KubeObject) => object = (object) => object,
): Promise<void> {
  for (const object of loadAll(await readFile(file, "utf8"))) {
    await cluster.expect("POST", pathOf(object as KubeObject), edit(object as KubeObject));
  }
}

/** Writes a kubeconfig with a new token for the account, and returns its path. */
export async function writeKubeconfig(
  { cluster: { url, ca } }: RealServer,
  admin: KubeClient,
  { name, namespace }: Account,
  folder: string,
): Promise<string> {
  const { token } = await admin.requestToken(name, { namespace, seconds: 3_600 });
  const cluster = { server: url, "certificate-authority-data": Buffer.from(ca).toString("base64") };
  const kubeconfig = {
    "current-context": "c",
    contexts: [{ name: "c", context: { cluster: "c", user: "u" } }],
    clusters: [{ name: "c", cluster }],
    users: [{ name: "u", user: { token } }],
  };
  const file = join(folder, `${name}.kubeconfig`);
  await writeFile(file, JSON.stringify(kubeconfig));
  return file;
}

export function startKg(args: readonly string[], namespace: string): RunningProgram {
  const child = spawn(process.execPath, [resolve("dist/kg.cjs"), ...args], {
    env: { ...process.env, POD_NAMESPACE: namespace },
  });
  let output = "";
  for (const stream of [child.stdout, child.stderr]) {
    stream.on("data", (text) => {
      output += text;
    });
  }
  const ended = new Promise((resolve) => child.once("exit", resolve));
  return {
    output: () => output,
    stop: () => {
      child.kill();
      return ended;
    },
  };
}

function pathOf({ apiVersion = "v1", kind = "", metadata }: KubeObject): string {
  const base = apiVersion === "v1" ? "/api/v1" : `/apis/${apiVersion}`;
  const where = metadata.namespace === undefined ? "" : `/namespaces/${metadata.namespace}`;
  return `${base}${where}/${kind.toLowerCase()}s`;
}
