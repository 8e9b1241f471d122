/** pods/portforward, which is authorized here and then passed on to the kubelet. */
import { type IncomingMessage, STATUS_CODES } from "node:http";
import { connect } from "node:net";
import type { Duplex } from "node:stream";
import { ApiError, notServed } from "../status.ts";
import { makeKey } from "../storage/store.ts";
import { authenticate, authorize } from "./auth.ts";
import type { HandlerContext } from "./handler.ts";

const ROUTE = /^\/api\/v1\/namespaces\/([^/]+)\/pods\/([^/]+)\/portforward$/;

/** @param kubeletSocket the path of a Unix socket */
export function handleUpgrade(
  context: HandlerContext,
  kubeletSocket: string | undefined,
  request: IncomingMessage,
  socket: Duplex,
): void {
  socket.on("error", () => socket.destroy());
  try {
    const [path = "", query] = (request.url ?? "").split("?");
    const user = authenticate(request, path, context.tokens);
    const [, namespace, name] = ROUTE.exec(path) ?? [];
    if (namespace === undefined || name === undefined || kubeletSocket === undefined)
      throw notServed(`the stream ${path}`, "use a real cluster, e.g. kind or k3s");
    const target = { user, path, resource: "pods", subresource: "portforward", namespace, name };
    // Kubernetes 1.35 and later check both verbs.
    for (const verb of ["get", "create"]) authorize(context.authorizer, { ...target, verb });
    if (context.store.get("pods", makeKey(namespace, name)) === undefined)
      throw new ApiError(404, "NotFound", `pods "${name}" not found`);

    const port = Number(new URLSearchParams(query).get("ports") ?? Number.NaN);
    const headers = Object.entries(request.headers).map(([header, value]) => `${header}: ${value}\r\n`);
    const kubelet = connect(kubeletSocket).on("error", () => socket.destroy());
    kubelet.write(`GET /portForward/${namespace}/${name}?port=${port} HTTP/1.1\r\n${headers.join("")}\r\n`);
    socket.on("close", () => kubelet.destroy());
    socket.pipe(kubelet).pipe(socket);
  } catch (error) {
    if (!(error instanceof ApiError)) throw error;
    const head = `HTTP/1.1 ${error.httpStatus} ${STATUS_CODES[error.httpStatus]}\r\nContent-Type: application/json`;
    socket.end(`${head}\r\nConnection: close\r\n\r\n${JSON.stringify(error.toStatus())}`);
  }
}
