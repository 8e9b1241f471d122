/** Builds kubeconfigs for real clusters. */
import type { Kubernetes } from "../../../src/lab/control-plane/real/index.ts";

/** @throws Error if no client certificate was issued for the user */
export function kubeconfigOf(kubernetes: Kubernetes, user: string): string {
  return withContexts({ cluster: kubernetes }, user);
}

/** A kubeconfig with one context per cluster, named by its key. The first is the current context. */
export function withContexts(clusters: Readonly<Record<string, Kubernetes>>, user: string): string {
  const named = Object.entries(clusters);
  return JSON.stringify({
    apiVersion: "v1",
    kind: "Config",
    clusters: named.map(([name, { url, ca }]) => ({
      name,
      cluster: { server: url, "certificate-authority-data": encode(ca) },
    })),
    users: named.map(([name, { clients }]) => {
      const pair = clients[user];
      if (pair === undefined) throw new Error(`cannot write a kubeconfig: ${user} has no certificate`);
      return {
        name,
        user: { "client-certificate-data": encode(pair.cert), "client-key-data": encode(pair.key) },
      };
    }),
    contexts: named.map(([name]) => ({ name, context: { cluster: name, user: name } })),
    "current-context": named[0]?.[0],
  });
}

function encode(text: string): string {
  return Buffer.from(text).toString("base64");
}
