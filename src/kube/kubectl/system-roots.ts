/** The CAs that kubectl trusts if a kubeconfig names none. */
import { readdirSync } from "node:fs";
import { delimiter, join } from "node:path";
import { rootCertificates } from "node:tls";
import type { ConfigHost } from "../config/cluster-config.ts";
import { readConfigFile } from "../config/read-file.ts";

/** Where Linux distributions keep them, in the order of Go's crypto/x509. Only the first file found counts. */
const BUNDLES = [
  "/etc/ssl/certs/ca-certificates.crt",
  "/etc/pki/tls/certs/ca-bundle.crt",
  "/etc/ssl/ca-bundle.pem",
  "/etc/pki/tls/cacert.pem",
  "/etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem",
  "/etc/ssl/cert.pem",
];
const FOLDERS = ["/etc/ssl/certs", "/etc/pki/tls/certs"];

const CERTIFICATE = /-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----/g;

/**
 * Returns PEM certificates. SSL_CERT_FILE replaces the bundle, and SSL_CERT_DIR the folders. Without either,
 * Node.js's own roots are added, because macOS, Windows and small images may have no such files.
 */
export function systemRoots(env: ConfigHost["env"]): string[] {
  const { SSL_CERT_FILE: file, SSL_CERT_DIR: folders, NODE_EXTRA_CA_CERTS: extra } = env;
  const texts = [
    (file ? [file] : BUNDLES).map(readOrEmpty).find(Boolean) ?? "",
    ...(folders ? folders.split(delimiter) : FOLDERS).flatMap(filesIn).map(readOrEmpty),
    extra ? readOrEmpty(extra) : "",
    ...(file || folders ? [] : rootCertificates),
  ];
  // Most certificates occur several times, and OpenSSL is slow to parse them.
  const found = texts.flatMap((text) => text.match(CERTIFICATE) ?? []);
  return [...new Map(found.map((pem) => [pem.replace(/\s/g, ""), pem])).values()];
}

function filesIn(folder: string): string[] {
  try {
    return readdirSync(folder).map((name) => join(folder, name));
  } catch {
    return [];
  }
}

function readOrEmpty(path: string): string {
  try {
    return readConfigFile(path);
  } catch {
    return "";
  }
}
