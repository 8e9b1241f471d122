import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { CredentialPlugin } from "./cluster-config.ts";
import { interactiveHost, loadClusterConfig } from "./load.ts";

const EXEC =
  "{apiVersion: client.authentication.k8s.io/v1, command: aws, args: [eks, get-token], env: [{name: A, value: b}]}";

describe("exec credential plugin", () => {
  it("runs again only when its credentials have expired", () => {
    const calls: CredentialPlugin[] = [];
    let expirationTimestamp = "2999-01-01T00:00:00Z";
    const config = load(EXEC, (plugin) => {
      calls.push(plugin);
      return JSON.stringify({ status: { token: `t${calls.length}`, expirationTimestamp } });
    });
    assert.equal(config.credentials().token, "t1");
    const [{ command, args, env, folder } = assert.fail()] = calls;
    assert.deepEqual([command, args, env.A, folder], ["aws", ["eks", "get-token"], "b", "/home/x/.kube"]);
    assert.equal(JSON.parse(env.KUBERNETES_EXEC_INFO ?? "").spec.cluster, undefined);

    expirationTimestamp = "2000-01-01T00:00:00Z";
    const brief = load(EXEC, () =>
      JSON.stringify({ status: { token: String(Math.random()), expirationTimestamp } }),
    );
    assert.notEqual(brief.credentials().token, brief.credentials().token);
  });

  it("receives the cluster's details if it sets provideClusterInfo", () => {
    let info = "";
    load("{command: gke, provideClusterInfo: true}", ({ env }) => {
      info = env.KUBERNETES_EXEC_INFO ?? "";
      return '{"status":{"token":"t"}}';
    });
    assert.equal(JSON.parse(info).spec.cluster.server, "https://10.0.0.1:6443");
  });

  it("is named in the error when it fails", () => {
    const rejected = (run: () => string, message: RegExp) => assert.throws(() => load(EXEC, run), message);
    rejected(() => {
      throw Object.assign(new Error("spawn aws ENOENT"), { code: "ENOENT" });
    }, /users\[u\]: the credential plugin aws failed .*install it, or log in/);
    rejected(() => "secret", /the output of aws has neither a token nor a certificate$/);
    assert.throws(() => load("{args: []}", () => ""), /exec has no command/);
  });

  it("does not have its arguments quoted in errors, because they may contain a secret", () => {
    const exec = "{command: sh, args: ['-c', 'exit 3', '--oidc-client-secret=XYZ']}";
    assert.throws(
      () => load(exec, (plugin) => interactiveHost.run?.({ ...plugin, folder: "/" }) ?? ""),
      (error: Error) => /failed \(exit code 3\)/.test(error.message) && !error.message.includes("XYZ"),
    );
  });

  it("runs with the configured environment variables", () => {
    const env = { KILOMESH_X: "y" };
    const plugin = { command: "sh", args: ["-c", 'printf "$KILOMESH_X"'], env, folder: "/" };
    assert.equal(interactiveHost.run?.(plugin), "y");
  });
});

function load(exec: string, run: (plugin: CredentialPlugin) => string) {
  const text = [
    "current-context: c",
    "contexts: [{name: c, context: {cluster: k, user: u}}]",
    "clusters: [{name: k, cluster: {server: 'https://10.0.0.1:6443'}}]",
    `users: [{name: u, user: {exec: ${exec}}}]`,
  ].join("\n");
  return loadClusterConfig({ kubeconfig: "/home/x/.kube/config" }, { env: {}, readFile: () => text, run });
}
