/** Requests of an administrator: to the API server, embedded or real, and to etcd's JSON gateway. Agents use their own client; this is not it. */
import { request } from "node:https";
import { connect, type NetConnectOpts } from "node:net";
import { connect as connectTls } from "node:tls";
import { LabError } from "../errors.ts";

/** How a port of the control plane's host is reached from this process: an address, or a UNIX socket that leads there. */
export type Reach = (port: number) => NetConnectOpts;

/** Whom to ask, and as who. PEM texts. */
export interface Endpoint {
  readonly target: NetConnectOpts;
  readonly ca: string;
  readonly cert: string;
  readonly key: string;
}

export interface Reply {
  readonly status: number;
  /** Decoded JSON, or the text as it is. */
  readonly body: unknown;
}

/** Milliseconds for an answer. An API server that has just started and a machine under load need seconds. */
const LIMIT = 10_000;

/** Every certificate of the lab is for this name, whatever the address. */
const NAME = "localhost";

/** Sends one request and gives the answer whatever its status. @throws LabError `command` when there is no connection or no answer in 10 s */
export function send(
  endpoint: Endpoint,
  method: string,
  path: string,
  body?: unknown,
  contentType = "application/json",
): Promise<Reply> {
  const text = body === undefined ? undefined : JSON.stringify(body);
  const headers =
    text === undefined ? {} : { "content-type": contentType, "content-length": Buffer.byteLength(text) };
  const { ca, cert, key, target } = endpoint;
  return new Promise((resolve, reject) => {
    const outgoing = request({
      method,
      path,
      headers: { host: NAME, ...headers },
      createConnection: () => connectTls({ socket: connect(target), ca, cert, key, servername: NAME }),
    });
    outgoing.on("response", (response) => {
      const parts: Buffer[] = [];
      response.on("data", (part: Buffer) => parts.push(part));
      response.on("error", (cause) => outgoing.destroy(cause));
      response.on("end", () => {
        resolve({ status: response.statusCode ?? 0, body: parse(Buffer.concat(parts).toString()) });
      });
    });
    // Not its own time limit, which it leaves to whoever makes the connection: a server that is frozen would never be given up.
    const late = setTimeout(() => outgoing.destroy(new Error(`no answer in ${LIMIT} ms`)), LIMIT);
    outgoing.on("close", () => clearTimeout(late));
    outgoing.on("error", (cause) => {
      reject(new LabError("command", `cannot ${method} ${path}: ${cause.message}`, { cause }));
    });
    outgoing.end(text);
  });
}

/** As `send`, for requests that have to succeed. @throws LabError `command` with the server's message */
export async function expectOf(
  endpoint: Endpoint,
  method: string,
  path: string,
  body?: unknown,
  contentType?: string,
): Promise<unknown> {
  const reply = await send(endpoint, method, path, body, contentType);
  if (reply.status >= 200 && reply.status < 300) return reply.body;
  const said = (reply.body as { message?: string } | undefined)?.message ?? JSON.stringify(reply.body);
  throw new LabError("command", `cannot ${method} ${path}: status ${reply.status} (${said})`);
}

function parse(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    return text;
  }
}
