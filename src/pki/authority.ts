/** An in-memory certificate authority. All keys are ECDSA P-256, and signatures use SHA-256. */

// @peculiar/x509 needs this polyfill to be loaded first.
import "reflect-metadata";
import { KeyObject, webcrypto } from "node:crypto";
import { isIP } from "node:net";
import {
  AuthorityKeyIdentifierExtension,
  BasicConstraintsExtension,
  ExtendedKeyUsage,
  ExtendedKeyUsageExtension,
  type Extension,
  KeyUsageFlags,
  KeyUsagesExtension,
  Name,
  SubjectAlternativeNameExtension,
  SubjectKeyIdentifierExtension,
  X509CertificateGenerator,
} from "@peculiar/x509";

/** Kubernetes reads a client's user name from the common name, and its groups from the organizations. */
export interface Subject {
  readonly commonName: string;
  readonly organizations?: readonly string[] | undefined;
}

/** Certificates store times in whole seconds. */
export interface Validity {
  readonly notBefore: Date;
  readonly notAfter: Date;
}

export interface CertificateRequest extends Subject {
  readonly usages: readonly ("serverAuth" | "clientAuth")[];
  /** DNS names and IP addresses, which become subject alternative names. */
  readonly hosts?: readonly string[] | undefined;
  /** @default the validity of the authority */
  readonly validity?: Validity | undefined;
}

/** In PEM. The private key is PKCS #8. */
export interface KeyPair {
  readonly certificate: string;
  readonly key: string;
}

/** The authority's private key cannot be exported, so it is gone when this object is. */
export interface Authority {
  /** In PEM. */
  readonly certificate: string;
  /** Generates a key and signs a leaf certificate for it. */
  issue(request: CertificateRequest): Promise<KeyPair>;
}

export interface AuthorityOptions extends Subject {
  readonly validity: Validity;
}

const KEY_ALGORITHM = { name: "ECDSA", namedCurve: "P-256" };
const CRITICAL = true;

/** Creates a self-signed authority that may sign only leaf certificates. */
export async function createAuthority(options: AuthorityOptions): Promise<Authority> {
  const name = distinguishedName(options);
  const keys = await webcrypto.subtle.generateKey(KEY_ALGORITHM, false, ["sign", "verify"]);

  async function sign(
    subject: Name,
    publicKey: webcrypto.CryptoKey,
    validity: Validity,
    extensions: Extension[],
  ) {
    const certificate = await X509CertificateGenerator.create({
      ...validity,
      subject,
      issuer: name,
      publicKey,
      signingKey: keys.privateKey,
      extensions: [...extensions, await SubjectKeyIdentifierExtension.create(publicKey)],
    });
    // The final newline lets callers concatenate certificates into a bundle.
    return `${certificate.toString("pem")}\n`;
  }

  return {
    certificate: await sign(name, keys.publicKey, options.validity, [
      new BasicConstraintsExtension(true, 0, CRITICAL),
      new KeyUsagesExtension(KeyUsageFlags.keyCertSign, CRITICAL),
    ]),
    async issue(request) {
      const { usages, hosts = [], validity = options.validity } = request;
      const leaf = await webcrypto.subtle.generateKey(KEY_ALGORITHM, true, ["sign", "verify"]);
      const certificate = await sign(distinguishedName(request), leaf.publicKey, validity, [
        new BasicConstraintsExtension(false, undefined, CRITICAL),
        new KeyUsagesExtension(KeyUsageFlags.digitalSignature, CRITICAL),
        new ExtendedKeyUsageExtension(usages.map((usage) => ExtendedKeyUsage[usage])),
        await AuthorityKeyIdentifierExtension.create(keys.publicKey),
        ...(hosts.length === 0 ? [] : [alternativeNames(hosts)]),
      ]);
      const key = KeyObject.from(leaf.privateKey).export({ type: "pkcs8", format: "pem" }).toString();
      return { certificate, key };
    },
  };
}

/** Values are tagged as UTF-8, because the library interprets `#`, quotes and `\` in plain strings. */
function distinguishedName({ commonName, organizations = [] }: Subject): Name {
  return new Name([
    ...organizations.map((organization) => ({ O: [{ utf8String: organization }] })),
    { CN: [{ utf8String: commonName }] },
  ]);
}

function alternativeNames(hosts: readonly string[]): Extension {
  return new SubjectAlternativeNameExtension(
    hosts.map((value) => ({ type: isIP(value) === 0 ? "dns" : "ip", value })),
  );
}
