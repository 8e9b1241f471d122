/** A warning about an object, and the name and message of its Event. */
import { createHash } from "node:crypto";

/** An ongoing warning. The object, the reason and the observer identify it. */
export interface ObjectWarning {
  readonly object: {
    readonly apiVersion: string;
    readonly kind: string;
    readonly name: string;
    readonly uid?: string | undefined;
  };
  /** In UpperCamelCase, by Kubernetes convention. */
  readonly reason: string;
  readonly message: string;
  /** Gives each of several hosts its own Event for the same object and reason. */
  readonly observer?: string | undefined;
}

/** The server accepts Events about cluster-scoped objects only in this namespace. */
export const EVENT_NAMESPACE = "default";

/** The server's limit in events.k8s.io/v1. */
const MAX_MESSAGE_LENGTH = 1024;

/** The limit for a DNS subdomain, and so for an object name. */
const MAX_NAME_LENGTH = 253;

/** With 32 bits, a collision becomes likely only at about 60,000 warnings. */
const HASH_DIGITS = 8;

/**
 * Returns `object.reason.hash`. The name is deterministic, so a recurring warning updates the same Event,
 * whichever agent writes it. The hash distinguishes a Node from a Peer of the same name.
 */
export function eventName({ object, reason, observer }: ObjectWarning): string {
  const identity = [object.kind, object.name, reason, ...(observer === undefined ? [] : [observer])];
  const hash = createHash("sha256").update(identity.join("/")).digest("hex");
  const tail = `.${reason.toLowerCase()}.${hash.slice(0, HASH_DIGITS)}`;
  const head = object.name.slice(0, MAX_NAME_LENGTH - tail.length).replace(/[^a-z0-9]+$/, "");
  return `${head}${tail}`;
}

/** Truncates a message to the server's limit without splitting a surrogate pair. */
export function eventMessage(text: string): string {
  if (text.length <= MAX_MESSAGE_LENGTH) return text;
  const truncated = text.slice(0, MAX_MESSAGE_LENGTH - 2).replace(/[\ud800-\udbff]$/, "");
  return `${truncated} …`;
}
