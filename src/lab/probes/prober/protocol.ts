/** The protocol between the lab and a prober: JSON lines, with responses matched to requests by `id`. */

/** A prober's first message: its PID in the lab's namespace (`outer`) and in its host's (`inner`). */
export interface Hello {
  readonly outer: number;
  readonly inner: number;
}

/** `transfer` sends a megabyte at once. `open` starts a connection that sends a little data until `close`. */
export type TcpKind = "transfer" | "open" | "close";

export type Request =
  | {
      readonly id: number;
      readonly kind: "pings";
      readonly to: string;
      readonly mtu: number;
      readonly expectsSmallerMtu?: boolean;
      readonly timeout: number;
    }
  | { readonly id: number; readonly kind: TcpKind; readonly to: string; readonly timeout: number }
  | { readonly id: number; readonly kind: "http"; readonly url: string; readonly timeout: number };

export type ProberResponse =
  | ({ readonly id: number; readonly kind: "pings" } & PingsResult)
  | ({ readonly id: number; readonly kind: TcpKind } & TransferResult)
  | ({ readonly id: number; readonly kind: "http" } & HttpResult);

/** The combined result of the small ping and the full-size ping. */
export interface PingsResult {
  readonly ok: boolean;
  /** Milliseconds, the lower of the two. */
  readonly rtt?: number | undefined;
  /** The number of unanswered pings. */
  readonly lost: number;
  /** The first failure, e.g. `ping: no answer`. */
  readonly reason?: string | undefined;
}

export interface TransferResult {
  readonly ok: boolean;
  /** Milliseconds from connecting until the receiver's confirmation. */
  readonly duration?: number | undefined;
  /** The source address that the receiver saw. */
  readonly source?: string | undefined;
  /** For example `transfer: timeout`. */
  readonly reason?: string | undefined;
}

export interface HttpResult {
  /** Undefined if the request failed, in which case `body` has the error. */
  readonly status?: number | undefined;
  readonly body: string;
}

/** The port on which probers receive transfers. It is iperf's, which Kubernetes does not use. */
export const SINK_PORT = 5001;

export const TRANSFER_BYTES = 1_000_000;

/** Returns undefined for a malformed line. */
export function readRequest(line: string): Request | undefined {
  const message = readMessage(line);
  const isComplete =
    typeof message?.timeout === "number" &&
    typeof (message.kind === "http" ? message.url : message.to) === "string";
  return isComplete ? (message as unknown as Request) : undefined;
}

/** Returns undefined for a malformed line. */
export function readResponse(line: string): ProberResponse | undefined {
  return readMessage(line) as ProberResponse | undefined;
}

const KINDS: readonly unknown[] = ["pings", "transfer", "open", "close", "http"];

function readMessage(line: string): Readonly<Record<string, unknown>> | undefined {
  let message: unknown;
  try {
    message = JSON.parse(line);
  } catch {
    return undefined;
  }
  if (typeof message !== "object" || message === null) return undefined;
  const { id, kind } = message as { id?: unknown; kind?: unknown };
  return Number.isSafeInteger(id) && KINDS.includes(kind) ? { ...message } : undefined;
}
