/** Creates the TLS certificates of a lab's API server, etcd and their clients. */
import { mkdir, writeFile } from "node:fs/promises";
import { join } from "node:path";
import type { CertificateRequest } from "../../pki/index.ts";
import { LabError } from "../errors.ts";

/**
 * When the lab's certificates are valid. The range is wide so that an agent whose clock a fault has moved
 * still accepts the API server. Nothing outside the lab trusts them.
 */
export const VALIDITY = { from: new Date("1970-01-01T00:00:00Z"), until: new Date("2100-01-01T00:00:00Z") };

/** In PEM, with the field names of node:tls. */
export interface KeyPair {
  readonly cert: string;
  readonly key: string;
}

/** A Kubernetes user who authenticates with a client certificate. */
export interface ClientSubject {
  readonly name: string;
  readonly groups?: readonly string[];
}

export interface CertificateOptions {
  /** The server's DNS names and IP addresses. @default localhost, 127.0.0.1 and ::1 */
  readonly hosts?: readonly string[];
  readonly clients?: readonly ClientSubject[];
  /** Allows client authentication with the server certificate, which etcd's JSON gateway needs. */
  readonly serverIsClient?: boolean;
}

export interface Certificates {
  /** In PEM. */
  readonly ca: string;
  readonly server: KeyPair;
  /** By user name. */
  readonly clients: Readonly<Record<string, KeyPair>>;
}

/**
 * Creates a CA, a server certificate and client certificates. They are also written to the folder, as ca.crt,
 * server.crt, server.key, client-NAME.crt and client-NAME.key.
 */
export async function makeCertificates(
  folder: string,
  options: CertificateOptions = {},
): Promise<Certificates> {
  // Loaded on demand, so that helper processes do not spend time initializing the X.509 library.
  const { createAuthority } = await import("../../pki/index.ts");
  const validity = { notBefore: VALIDITY.from, notAfter: VALIDITY.until };
  const authority = await createAuthority({ commonName: "kilomesh-lab-ca", validity });
  await mkdir(folder, { recursive: true, mode: 0o700 });
  await writeFile(join(folder, "ca.crt"), authority.certificate);

  async function issue(file: string, request: CertificateRequest): Promise<KeyPair> {
    const { certificate, key } = await authority.issue(request);
    await writeFile(join(folder, `${file}.crt`), certificate);
    await writeFile(join(folder, `${file}.key`), key, { mode: 0o600 });
    return { cert: certificate, key };
  }

  const server = await issue("server", {
    commonName: "kilomesh-lab",
    hosts: options.hosts ?? ["localhost", "127.0.0.1", "::1"],
    usages: options.serverIsClient ? ["serverAuth", "clientAuth"] : ["serverAuth"],
  });
  const clients: Record<string, KeyPair> = {};
  for (const { name, groups } of options.clients ?? []) {
    const file = `client-${name.replaceAll(/[^\w.-]/g, "-")}`;
    clients[name] = await issue(file, { commonName: name, organizations: groups, usages: ["clientAuth"] });
  }
  return { ca: authority.certificate, server, clients };
}

/** @throws LabError `missing` */
export function clientKeyPair({ clients }: Pick<Certificates, "clients">, user: string): KeyPair {
  const pair = clients[user];
  if (pair === undefined) throw new LabError("missing", `cannot find a client certificate for ${user}`);
  return pair;
}
