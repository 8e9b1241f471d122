/** Kubeconfigs for real clusters. Pure. */
import type { Kubernetes } from "../../../src/lab/control-plane/real/index.ts";

/** For one program, as this user. @throws Error when the user got no certificate */
export function kubeconfigOf(kubernetes: Kubernetes, user: string): string {
  return withContexts({ cluster: kubernetes }, user);
}

/** For a person who has several clusters: a context for each, by these names; the first one is the current one. */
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
      if (pair === undefined) throw new Error(`cannot write a kubeconfig: no certificate of ${user}`);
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
