/** The address and credentials of an API server, and access to the files that they come from. */
import type { Agent, OutgoingHttpHeaders } from "node:http";
import type { AgentOptions } from "node:https";
import { fileErrorReason } from "../../runtime/index.ts";
import { ConfigError } from "../errors.ts";

/** PEM certificates, a PEM key and a bearer token. They are secret and rotate: never log or cache them. */
export interface Credentials {
  readonly ca?: string | undefined;
  readonly certificate?: string | undefined;
  readonly key?: string | undefined;
  readonly token?: string | undefined;
}

export interface ClusterConfig {
  /** `https://host:port`, optionally with a path. Tests and labs also use `http://` and `unix:///socket`. */
  readonly server: string;
  /** The name to verify in the server's certificate, if it differs from the host in `server`. */
  readonly serverName?: string | undefined;
  /** @default false */
  readonly insecureSkipTlsVerify?: boolean | undefined;
  /** The origin of this configuration, for messages: `kubeconfig /etc/x, context y`. */
  readonly source: string;
  /** The name of the kubeconfig's context. Only kgctl sets it. */
  readonly context?: string | undefined;
  /** The default namespace, if the configuration has one. */
  readonly namespace?: string | undefined;
  /** Returns the proxy through which an address is reached, if any. Only kgctl uses proxies. */
  readonly proxyFor?: ((server: URL) => ProxyServer | undefined) | undefined;
  /** Whether a credential plugin or an OIDC refresh token replaces the credentials when they expire. */
  readonly isSelfRenewing?: boolean | undefined;
  /** Returns the current credentials. As a function, it reveals nothing if the object is printed. */
  readonly credentials: () => Credentials;
  /** Renews expired credentials over the network. It is awaited before each request. */
  readonly refresh?: (() => Promise<void>) | undefined;
  /** Called when the server rejects these credentials, so that the next request can use new ones. */
  readonly onRejected?: ((credentials: Credentials) => void) | undefined;
  /** Returns further headers, for impersonation and basic authentication. They may be secret. */
  readonly headers?: (() => OutgoingHttpHeaders) | undefined;
  /** Returns the PEM certificates to trust if there is no CA. @default those bundled with Node.js */
  readonly systemRoots?: (() => string[]) | undefined;
}

export interface ProxyServer {
  /** Without the user name and password. */
  readonly url: URL;
  readonly createAgent: (options: AgentOptions) => Agent;
}

/** The environment in which a configuration is loaded. */
export interface ConfigHost {
  readonly env: Readonly<Record<string, string | undefined>>;
  /** Reads a text file. Throws Node.js's error on failure. */
  readonly readFile: (path: string) => string;
}

/**
 * A token or certificate file that may be rotated, like a projected token or the kubelet's certificate. It is
 * read on every use: a read costs 20 µs, and the server may reject a token that was replaced a minute ago.
 */
export class CredentialFile {
  readonly #path: string;
  readonly #description: string;
  readonly #host: ConfigHost;
  #last: string | undefined;

  constructor(path: string, description: string, host: ConfigHost) {
    this.#path = path;
    this.#description = description;
    this.#host = host;
  }

  /**
   * Returns the previous content while the file is unreadable or empty.
   * @throws ConfigError if the file has never been readable
   */
  read(): string {
    try {
      const text = this.#host.readFile(this.#path);
      if (text.trim() === "") throw new Error("the file is empty");
      this.#last = text;
      return text;
    } catch (error) {
      if (this.#last !== undefined) return this.#last;
      const message = `cannot read the ${this.#description} ${this.#path}: ${fileErrorReason(error)}`;
      throw new ConfigError("Unreadable", message, { cause: error });
    }
  }
}
