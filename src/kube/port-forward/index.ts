/**
 * Connections to a pod's loopback address through the API server. This is not exported by the kube module's
 * index, which keeps the `ws` library out of the agent.
 *
 * The API server and the kubelet pass the WebSocket on to the container runtime. The first byte of each
 * message is a channel, and the runtime's first message on each channel is the port number. kubectl tunnels
 * SPDY instead, which needs Kubernetes 1.31 and only pays off for many connections to one pod.
 */
import { Duplex } from "node:stream";
import { WebSocket } from "ws";
import type { KubeClient } from "../client/client.ts";
import { ProtocolError, UnreachableError } from "../errors.ts";
import { operationText, PODS } from "../resources.ts";

export const PORT_FORWARD_PROTOCOL = "v4.channel.k8s.io";
export const PORT_FORWARD_CHANNELS = { data: 0, error: 1 } as const;

const PORT_BYTES = 2;

/** Runtimes send at most 32 kB in one message. */
const MAX_MESSAGE_BYTES = 1024 * 1024;

export interface PodPort {
  readonly namespace: string;
  readonly name: string;
  readonly port: number;
}

/**
 * Opens one TCP connection. The protocol has no half-close, so the caller must destroy the stream. If nothing
 * listens on the port, the stream fails with an UnreachableError after it has opened.
 * @param signal destroys the stream, also after it has opened
 * @throws KubeError, or the signal's reason
 */
export async function portForward(
  client: Pick<KubeClient, "prepareWebSocket">,
  { namespace, name, port }: PodPort,
  signal: AbortSignal,
): Promise<Duplex> {
  const operation = { verb: "get", resource: PODS, namespace, name, subresource: "portforward" } as const;
  const request = await client.prepareWebSocket(operation, { ports: String(port) });
  signal.throwIfAborted();
  const socket = new WebSocket(request.url, PORT_FORWARD_PROTOCOL, {
    // The library's types misdeclare `checkServerIdentity`.
    ...(request.options as object),
    // The kubelet declares no media type for this route, and answers 406 unless any is accepted.
    headers: { ...(request.options.headers as Record<string, string>), accept: "application/json, */*" },
    perMessageDeflate: false,
    maxPayload: MAX_MESSAGE_BYTES,
  });
  const abort = () => stream.destroy(signal.reason);
  const stream = new Duplex({
    read: () => socket.resume(),
    write: (chunk: Buffer, _encoding, done) =>
      socket.send(Buffer.concat([Buffer.of(PORT_FORWARD_CHANNELS.data), chunk]), done),
    destroy(error, done) {
      signal.removeEventListener("abort", abort);
      socket.terminate();
      done(error);
    },
  });
  signal.addEventListener("abort", abort);
  const failure = `cannot forward port ${port} of Pod ${namespace}/${name}`;

  return new Promise((resolve, reject) => {
    const opened = new Set<number | undefined>();
    stream.on("error", reject);
    socket.on("error", (error) => stream.destroy(request.connectionError(error)));
    socket.on("unexpected-response", (_request, response) => {
      const fail = (error: Error) => stream.destroy(error);
      request.statusError(response).then(fail, fail);
    });
    socket.on("message", (message: Buffer) => {
      const [channel] = message;
      const payload = message.subarray(opened.has(channel) ? 1 : 1 + PORT_BYTES);
      opened.add(channel);
      if (opened.has(PORT_FORWARD_CHANNELS.data)) resolve(stream);
      if (payload.length === 0) return;
      if (channel !== PORT_FORWARD_CHANNELS.data) {
        stream.destroy(new UnreachableError("PortForward", `${failure}: ${runtimeReason(payload)}`));
      } else if (!stream.push(payload)) socket.pause();
    });
    socket.on("close", () => {
      if (opened.has(PORT_FORWARD_CHANNELS.data)) stream.push(null);
      else
        stream.destroy(new ProtocolError("CutOff", `cannot ${operationText(operation)}: connection closed`));
    });
  });
}

/** Runtimes wrap the common failure in several hundred characters of sandbox IDs and namespace paths. */
function runtimeReason(payload: Buffer): string {
  const text = payload.toString().trim();
  return /connection refused/i.test(text) ? "connection refused" : text;
}
