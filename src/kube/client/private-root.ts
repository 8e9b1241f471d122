import { X509Certificate } from "node:crypto";
import { rootCertificates, type TLSSocket } from "node:tls";
import { systemClock } from "../../runtime/index.ts";
import type { ClusterConfig } from "../config/cluster-config.ts";
import { Transport } from "./transport.ts";

/**
 * Finds the CA in this machine's trust store that vouches for the server, in PEM. Resolves to undefined if
 * Node.js's bundled roots do too, or if the configuration does not rely on the trust store.
 * @throws KubeError
 */
export async function privateRoot(config: ClusterConfig, signal?: AbortSignal): Promise<string | undefined> {
  const { server, insecureSkipTlsVerify, systemRoots } = config;
  const isVerified = new URL(server).protocol === "https:" && !insecureSkipTlsVerify;
  if (!isVerified || systemRoots === undefined || config.credentials().ca !== undefined) return undefined;
  // A new transport resumes no TLS session, which would have no certificates.
  const transport = new Transport(config, { userAgent: "kgctl", clock: systemClock });
  try {
    const { body } = await transport.open({ method: "GET", path: "/version", action: "find the CA", signal });
    const chain = new Set<string>();
    let link = (body.socket as TLSSocket).getPeerCertificate(true);
    for (; link !== undefined && !chain.has(link.fingerprint256); link = link.issuerCertificate)
      chain.add(link.fingerprint256);
    body.destroy();
    const isInChain = (pem: string) => chain.has(fingerprint(pem));
    return rootCertificates.some(isInChain) ? undefined : systemRoots().find(isInChain);
  } finally {
    transport.close();
  }
}

/** A trust store may contain a damaged certificate. */
function fingerprint(pem: string): string {
  try {
    return new X509Certificate(pem).fingerprint256;
  } catch {
    return "";
  }
}
