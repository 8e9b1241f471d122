/**
 * What kgctl asks of a test pod, and what the pods say to each other.
 *
 * A pod greets every TCP connection with one line of JSON, a `Greeting`, and then echoes what it receives. It answers a
 * datagram with the same line, padded to the datagram's length.
 */

/** TCP and UDP. */
export const ECHO_PORT = 8080;

/** On the pod's loopback, which only port-forwarding reaches. `POST /` takes `Task`s and returns their `Outcome`s. */
export const CONTROL_PORT = 8081;

export interface Greeting {
  readonly name: string;
  /** The client's address, as this pod sees it. */
  readonly source: string;
}

export type Task = {
  /** Failed attempts are repeated for this long. */
  readonly patienceMs: number;
} & (
  | {
      readonly action: "tcp" | "udp";
      readonly address: string;
      readonly port: number;
      /** To send, and to get back. */
      readonly bytes: number;
      /** The pod that must answer. */
      readonly name: string;
      /** The address that it must see. Undefined if the path may translate it. */
      readonly source?: string | undefined;
    }
  /** Only opens a TCP connection. */
  | { readonly action: "connect"; readonly address: string; readonly port: number }
  /** A TLS handshake with the address that pods are given for the API server. */
  | { readonly action: "api-server" }
  /** @param name without the cluster's domain, unless it ends in a dot */
  | { readonly action: "resolve"; readonly name: string; readonly address: string }
  | { readonly action: "connect-to-dns" }
);

export interface Outcome {
  readonly result: "passed" | "failed" | "skipped";
  /** The duration of the attempt that passed. For an echo, the time until the first answer. */
  readonly latencyMs?: number | undefined;
  /** Why it failed or was skipped. */
  readonly reason?: string | undefined;
}
