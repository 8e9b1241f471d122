/**
 * Validates the agents' HTTP responses. A node may run any version or be compromised, and its response must
 * not spoil the result for other nodes. Unknown fields are allowed.
 */
import Type, { type TSchema } from "typebox";
import { Check } from "typebox/schema";
import { fieldsOf } from "../../kube/index.ts";
import { type NoAnswer, noAnswer } from "../../status/cluster/index.ts";
import {
  type AgentReport,
  type PodProbeResult,
  type ProbeReport,
  STATUS_VERSION,
} from "../../status/index.ts";

export interface AgentResponse {
  readonly status: number;
  readonly body: string;
}

export type Parsed<T> = { readonly ok: true; readonly value: T } | NoAnswer;

const { Array: list, Object: object, Optional: optional } = Type;
const text = Type.String();
const number = Type.Number();
const named = object({ kind: text, name: text });
const apiFailure = object({ at: number, verb: text, resource: text, message: text });

const LIVE = object({
  now: number,
  startedAt: number,
  settings: object({ granularity: text, subnet: text }),
  api: object({ lastError: optional(apiFailure), denials: list(apiFailure) }),
  forwarding: object({ foreignDrops: list(text) }),
  tunnels: list(
    object({
      publicKey: text,
      owner: optional(named),
      endpoint: optional(text),
      latestHandshake: number,
      receivedBytes: number,
      sentBytes: number,
      persistentKeepalive: number,
    }),
  ),
  tunnelsError: optional(text),
  failover: optional(
    object({
      leader: text,
      standby: optional(object({ ready: Type.Boolean(), message: optional(text) })),
      lastChange: optional(object({ at: number, from: text, to: text, reason: optional(text) })),
      problems: list(object({ reason: text, message: text }), { maxItems: 100 }),
    }),
  ),
  paths: optional(
    object({
      broken: list(
        object({
          kind: text,
          to: named,
          via: optional(text),
          address: optional(text),
          cause: text,
          message: text,
          fix: text,
        }),
        // Agents list fewer.
        { maxItems: 1_000 },
      ),
    }),
  ),
});

const BLOCKED = object({
  ranges: list(object({ range: text, since: Type.Number({ minimum: 0, maximum: 1e12 }) })),
  locationIPs: list(text),
});

const STATUS = object({
  node: text,
  agentVersion: text,
  updatedAt: text,
  notReady: list(text),
  reconcile: object({ result: text }),
  mesh: optional(
    object({
      nodes: list(text),
      problems: list(object({ object: named, reason: text, message: text })),
      blocked: optional(BLOCKED),
    }),
  ),
  live: optional(LIVE),
});

const echo = object({
  size: number,
  sent: number,
  received: number,
  rttMs: optional(number),
  error: optional(object({ code: text })),
});

const PROBE = object({
  node: text,
  unavailable: optional(text),
  results: list(
    object({
      path: text,
      node: text,
      address: text,
      small: echo,
      full: optional(echo),
      burst: optional(object({ sent: number, received: number })),
    }),
  ),
  omitted: number,
  host: optional(
    object({
      faults: list(object({ kind: text, cause: text, fix: text, nodes: list(text), ranges: list(text) }), {
        maxItems: 100,
      }),
      pods: list(text, { maxItems: 100 }),
      silentPods: optional(list(text, { maxItems: 100 })),
      unfilteredFamilies: optional(list(number, { maxItems: 2 })),
      error: optional(text),
    }),
  ),
});

const POD_PROBE = object({ results: list(object({ node: text, address: text }), { maxItems: 1_000 }) });

export function parseStatus(response: AgentResponse): Parsed<AgentReport> {
  return parseJson(response, "/status", STATUS);
}

export function parseProbe(response: AgentResponse): Parsed<ProbeReport> {
  return parseJson(response, "/probe", PROBE);
}

export function parsePodProbe(response: AgentResponse): Parsed<{ results: readonly PodProbeResult[] }> {
  return parseJson(response, "/probe/pods", POD_PROBE);
}

/** The reasons why the agent is not ready. Empty if it is. */
export function parseReadiness({ status, body }: AgentResponse): Parsed<readonly string[]> {
  if (status === 200) return { ok: true, value: [] };
  return status === 503 ? { ok: true, value: body.trim().split("\n") } : httpFailure(status, "/readyz");
}

function parseJson<T>({ status, body }: AgentResponse, path: string, schema: TSchema): Parsed<T> {
  if (status !== 200) return httpFailure(status, path);
  let value: unknown;
  try {
    value = JSON.parse(body);
  } catch {
    return noAnswer("malformed", `the response to ${path} is not JSON`);
  }
  const { version } = fieldsOf(value);
  if (typeof version === "number" && version > STATUS_VERSION)
    return noAnswer("unsupported", `the agent sends version ${version} of ${path}; upgrade kgctl`);
  if (Check(schema, value)) return { ok: true, value: value as T };
  return noAnswer("malformed", `the response to ${path} has missing or invalid fields`);
}

function httpFailure(status: number, path: string): NoAnswer {
  if (status === 404 || status === 405)
    return noAnswer("unsupported", `the agent has no ${path}; it is Kilo's or of version 0.1.0 (36eba79)`);
  if (status === 503) return noAnswer("starting", "the agent is starting");
  return noAnswer("malformed", `the response to ${path} has HTTP status ${status}`);
}
