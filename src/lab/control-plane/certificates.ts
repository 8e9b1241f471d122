/** A certificate authority and what it signs, made by the openssl command: Node.js itself cannot sign certificates. */
import { execFile } from "node:child_process";
import { mkdir, readFile, writeFile } from "node:fs/promises";
import { isIP } from "node:net";
import { join } from "node:path";
import { promisify } from "node:util";

const run = promisify(execFile);

/**
 * When the lab's certificates are valid. The range is wide so that an agent whose clock a fault has moved
 * still accepts the API server. Nothing outside the lab trusts them.
 */
export const VALIDITY = { from: new Date("1970-01-01T00:00:00Z"), until: new Date("2100-01-01T00:00:00Z") };

/** For `openssl ca`, which unlike `req` and `x509` in OpenSSL 3.0 can set the start of the validity. */
const CA_CONFIG = `[ca]
default_ca = lab
[lab]
database = issued.txt
new_certs_dir = .
certificate = ca.crt
private_key = ca.key
serial = serial.txt
rand_serial = yes
unique_subject = no
default_md = sha256
policy = subject
[subject]
organizationName = optional
commonName = supplied
`;

/** Certificates could not be made; the message says why and what to do. */
export class CertificateError extends Error {
  override readonly name = "CertificateError";
  readonly code = "CERTIFICATE";
}

/** A certificate with its key, in PEM. */
export interface KeyPair {
  readonly cert: string;
  readonly key: string;
}

/** A client certificate to be made: the user name becomes the subject's CN, the groups its O. */
export interface ClientSubject {
  readonly name: string;
  readonly groups?: readonly string[];
}

/** Which certificates to make. */
export interface CertificateOptions {
  /** Names and addresses the server is reached by (default: localhost, 127.0.0.1, ::1). */
  readonly hosts?: readonly string[];
  /** Client certificates (default: none). */
  readonly clients?: readonly ClientSubject[];
  /** Whether the server's certificate will do for a client too: etcd's JSON gateway shows it to etcd itself. @default false */
  readonly serverIsClient?: boolean;
}

/** What was made, in PEM; the same is in the folder as ca.crt, server.crt, server.key and client-NAME.crt, client-NAME.key. */
export interface Certificates {
  readonly ca: string;
  readonly server: KeyPair;
  readonly clients: Readonly<Record<string, KeyPair>>;
}

/**
 * Makes a CA, a server certificate with the hosts as subject alternative names, and client certificates (P-256) in a
 * folder, which is created. Throws CertificateError when openssl is missing or fails.
 */
export async function makeCertificates(
  folder: string,
  options: CertificateOptions = {},
): Promise<Certificates> {
  await mkdir(folder, { recursive: true, mode: 0o700 });
  const hosts = options.hosts ?? ["localhost", "127.0.0.1", "::1"];
  const names = hosts.map((host) => `${isIP(host) === 0 ? "DNS" : "IP"}:${host}`).join(",");
  await makeAuthority(folder);
  const server = await sign(folder, "server", "/CN=kilomesh-lab", [
    ...LEAF,
    `subjectAltName=${names}`,
    `extendedKeyUsage=serverAuth${options.serverIsClient === true ? ",clientAuth" : ""}`,
  ]);
  const clients: Record<string, KeyPair> = {};
  for (const { name, groups = [] } of options.clients ?? []) {
    const subject = `${groups.map((group) => `/O=${escaped(group)}`).join("")}/CN=${escaped(name)}`;
    clients[name] = await sign(folder, `client-${name.replaceAll(/[^\w.-]/g, "-")}`, subject, [
      ...LEAF,
      "extendedKeyUsage=clientAuth",
    ]);
  }
  return { ca: await readFile(join(folder, "ca.crt"), "utf8"), server, clients };
}

const LEAF = ["basicConstraints=critical,CA:FALSE", "keyUsage=critical,digitalSignature"];

async function makeAuthority(folder: string): Promise<void> {
  await writeFile(join(folder, "ca.cnf"), CA_CONFIG);
  await writeFile(join(folder, "issued.txt"), "");
  const extensions = ["basicConstraints=critical,CA:TRUE", "keyUsage=critical,keyCertSign,cRLSign"];
  await sign(folder, "ca", "/CN=kilomesh-lab-ca", extensions, ["-selfsign"]);
}

async function sign(
  folder: string,
  name: string,
  subject: string,
  extensions: readonly string[],
  flags: readonly string[] = [],
): Promise<KeyPair> {
  const files = {
    request: `${name}.csr`,
    extensions: `${name}.ext`,
    key: `${name}.key`,
    cert: `${name}.crt`,
  };
  await writeFile(join(folder, files.extensions), `${extensions.join("\n")}\n`);
  await openssl(folder, ["req", ...NEW_KEY, "-subj", subject, "-keyout", files.key, "-out", files.request]);
  const authority = ["-batch", "-notext", "-config", "ca.cnf", ...flags];
  const dates = ["-startdate", asn1Time(VALIDITY.from), "-enddate", asn1Time(VALIDITY.until)];
  const input = ["-in", files.request, "-extfile", files.extensions];
  await openssl(folder, ["ca", ...authority, ...dates, ...input, "-out", files.cert]);
  const [cert, key] = await Promise.all(
    [files.cert, files.key].map((file) => readFile(join(folder, file), "utf8")),
  );
  return { cert: cert ?? "", key: key ?? "" };
}

const NEW_KEY = ["-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes"];

/** YYYYMMDDHHMMSSZ */
function asn1Time(date: Date): string {
  return date.toISOString().replaceAll(/[-:T]|\.\d+/g, "");
}

function escaped(text: string): string {
  return text.replaceAll(/[\\/]/g, "\\$&");
}

async function openssl(folder: string, args: readonly string[]): Promise<void> {
  try {
    await run("openssl", [...args], { cwd: folder });
  } catch (error) {
    const missing = (error as NodeJS.ErrnoException).code === "ENOENT";
    const why = missing ? "the openssl command is missing (install the package openssl)" : detail(error);
    throw new CertificateError(`cannot make certificates in ${folder}: ${why}`, { cause: error });
  }
}

function detail(error: unknown): string {
  const { stderr, message } = error as { stderr?: string; message: string };
  return stderr?.trim().split("\n").at(-1) || message;
}
