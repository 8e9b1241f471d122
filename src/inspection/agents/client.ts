/**
 * Sends requests to the agents through pods/portforward. Agents serve their status only on loopback, so
 * Kubernetes decides who may read it.
 */
import { once, setMaxListeners } from "node:events";
import { type IncomingMessage, request } from "node:http";
import {
  type DaemonSetObject,
  fieldsOf,
  isForbidden,
  isNotFound,
  type KubeClient,
} from "../../kube/index.ts";
import { type PodPort, portForward } from "../../kube/port-forward/index.ts";
import { errorMessage, Semaphore, systemClock, withTimeout } from "../../runtime/index.ts";
import { type AgentReply, type NoAnswer, noAnswer } from "../../status/cluster/index.ts";
import type { AgentReport, ProbeReport } from "../../status/index.ts";
import { type AgentPod, type AgentPods, type DaemonSetName, listAgentPods } from "./pods.ts";
import {
  type AgentResponse,
  type Parsed,
  parsePodProbe,
  parseProbe,
  parseReadiness,
  parseStatus,
} from "./responses.ts";

/** A probe round mostly waits, so 100 nodes should probe at once. macOS allows 256 open files by default. */
const CONCURRENT_REQUESTS = 128;

const DEFAULT_TIMEOUT_MS = 10_000;

/** The status of a leader with 5,000 tunnels takes about 1.5 MB. */
const MAX_RESPONSE_BYTES = 16 * 1024 * 1024;

export interface AgentsOptions {
  /** For each request, from when it leaves the queue. @default 10 s */
  readonly timeoutMs?: number | undefined;
  /** Makes the requests reject with its reason. */
  readonly signal?: AbortSignal | undefined;
}

type Client = Pick<KubeClient, "get" | "list" | "prepareWebSocket">;

/** Call the methods for all nodes at once: they share one queue. A failure is returned, not thrown. */
export class Agents {
  /** By node name. */
  readonly pods: ReadonlyMap<string, AgentPod>;
  /** Set if the pods could not be listed. It is then the reply of every agent. */
  readonly unavailable: NoAnswer | undefined;
  readonly #client: Client;
  readonly #options: AgentsOptions;
  readonly #queue = new Semaphore(CONCURRENT_REQUESTS);

  constructor(client: Client, pods: AgentPods, options: AgentsOptions) {
    // Each request in progress listens to it.
    if (options.signal !== undefined) setMaxListeners(0, options.signal);
    this.pods = pods instanceof Map ? pods : new Map();
    this.unavailable = pods instanceof Map ? undefined : pods;
    this.#client = client;
    this.#options = options;
  }

  /**
   * Lists the pods of the agents' DaemonSet.
   * @param daemonSet from a MeshSnapshot. If undefined, the one that `flags` names is read to learn why.
   */
  static async find(
    client: Client,
    daemonSet: DaemonSetObject | undefined,
    flags: DaemonSetName,
    options: AgentsOptions = {},
  ): Promise<Agents> {
    return new Agents(client, await listAgentPods(client, daemonSet, flags, options.signal), options);
  }

  status(node: string): Promise<AgentReply<AgentReport>> {
    return this.#ask(node, "GET", "/status", parseStatus);
  }

  /** Makes the agent probe its paths, which takes about 2 s. */
  probe(node: string): Promise<AgentReply<ProbeReport>> {
    return this.#ask(node, "POST", "/probe", parseProbe);
  }

  /** Makes the agent ping these pods. */
  pingPods(node: string, addresses: readonly string[]) {
    const query = new URLSearchParams(addresses.map((address): [string, string] => ["address", address]));
    return this.#ask(node, "POST", `/probe/pods?${query}`, parsePodProbe);
  }

  /** The reasons why the agent is not ready. Agents without /status have this route too. */
  readiness(node: string): Promise<AgentReply<readonly string[]>> {
    return this.#ask(node, "GET", "/readyz", parseReadiness);
  }

  /** The reply of a node that has no running pod to ask. */
  withoutRequest(node: string): NoAnswer | undefined {
    const pod = this.#runningPod(node);
    return "ok" in pod ? pod : undefined;
  }

  #runningPod(node: string): AgentPod | NoAnswer {
    const pod = this.pods.get(node);
    if (pod === undefined) return this.unavailable ?? noAnswer("no-pod", "the node has no agent pod");
    return pod.phase === "Running" ? pod : noAnswer("pod-not-running", `the agent's pod is ${pod.phase}`);
  }

  async #ask<T>(
    node: string,
    method: string,
    path: string,
    parse: (response: AgentResponse) => Parsed<T>,
  ): Promise<AgentReply<T>> {
    const pod = this.#runningPod(node);
    if ("ok" in pod) return pod;
    const { timeoutMs: milliseconds = DEFAULT_TIMEOUT_MS, signal } = this.#options;
    const reason = new Error(`no response within ${milliseconds / 1_000} s`);
    try {
      const { sentAt, receivedAt, ...response } = await this.#queue.run(() =>
        withTimeout({ clock: systemClock, milliseconds, reason, signal }, (limit) =>
          requestPod(this.#client, pod, { method, path }, limit),
        ),
      );
      const parsed = parse(response);
      return parsed.ok ? { ...parsed, sentAt, receivedAt } : parsed;
    } catch (error) {
      signal?.throwIfAborted();
      if (error === reason) return noAnswer("timeout", reason.message);
      return requestFailure(error, pod);
    }
  }
}

class ResponseTooLarge extends Error {}

/** Sends one HTTP request to a pod's loopback address. */
export async function requestPod(
  client: Pick<KubeClient, "prepareWebSocket">,
  pod: PodPort,
  { body, ...target }: { readonly method: string; readonly path: string; readonly body?: string },
  signal: AbortSignal,
) {
  const stream = await portForward(client, pod, signal);
  try {
    const sentAt = systemClock.now();
    const outgoing = request({ ...target, port: pod.port, createConnection: () => stream });
    // A failure in the body is emitted here too, and would otherwise end the process.
    outgoing.on("error", () => undefined).end(body);
    const [response] = (await once(outgoing, "response")) as [IncomingMessage];
    const receivedAt = systemClock.now();
    const chunks: Buffer[] = [];
    let length = 0;
    for await (const chunk of response as AsyncIterable<Buffer>) {
      length += chunk.length;
      if (length > MAX_RESPONSE_BYTES) throw new ResponseTooLarge("it is too large");
      chunks.push(chunk);
    }
    return { status: response.statusCode ?? 0, body: Buffer.concat(chunks).toString(), sentAt, receivedAt };
  } catch (error) {
    // Node.js reports a stream that failed in the middle of the body only as "aborted".
    throw error instanceof ResponseTooLarge ? error : (stream.errored ?? error);
  } finally {
    stream.destroy();
  }
}

/** Messages avoid the pod's name where they can, so that equal failures can be grouped. */
function requestFailure(error: unknown, { namespace, name }: AgentPod): NoAnswer {
  if (isForbidden(error)) {
    const needed = `get and create on pods/portforward in namespace ${namespace}`;
    return noAnswer("forbidden", `reading the agents' status needs the permissions ${needed}`);
  }
  if (isNotFound(error)) return noAnswer("no-pod", "the agent's pod no longer exists");
  if (error instanceof ResponseTooLarge || String(fieldsOf(error).code).startsWith("HPE_"))
    return noAnswer("malformed", `cannot read the response: ${errorMessage(error)}`);
  return noAnswer("unreachable", errorMessage(error).replace(`Pod ${namespace}/${name}`, "the agent's pod"));
}
