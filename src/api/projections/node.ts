/** Reduces a Node to the fields that the mesh reads, which is about 1 kB out of 10 kB. */

import { trimmed } from "../../ip/index.ts";
import { fieldsOf, type RawObject } from "../../kube/index.ts";
import { nearMissKeyFilter } from "../../mesh/facts/near-misses/index.ts";
import { kubeletTagOf, type NodeObject } from "../../mesh/index.ts";

const KEPT_PREFIXES = ["kilo.squat.ai/", "kilomesh.io/"] as const;

/** Annotations whose values are shared by many nodes, and so are worth interning. */
const INTERNED_ANNOTATIONS = new Set([
  "kilo.squat.ai/granularity",
  "kilo.squat.ai/location",
  "kilo.squat.ai/persistent-keepalive",
]);

/**
 * Returns a reflector projection. Fields of the wrong type are dropped. Misspelt keys are kept without their
 * values, so that the planner can report them.
 * @param topologyLabel the label that names the location, such as `topology.kubernetes.io/region`
 * @param cniAnnotations annotations of another CNI that are kept too
 */
export function projectNode(
  topologyLabel: string,
  cniAnnotations: readonly string[] = [],
): (raw: RawObject) => NodeObject {
  const intern = createInterner();
  const isNearMiss = nearMissKeyFilter(topologyLabel);
  return (raw) => ({
    metadata: {
      name: raw.metadata.name,
      uid: raw.metadata.uid,
      ...creationOf(raw),
      labels: keptLabels(raw, topologyLabel, isNearMiss, intern),
      annotations: keptAnnotations(raw, cniAnnotations, isNearMiss, intern),
    },
    spec: keptSpec(raw.spec),
    status: { addresses: trimmed(addresses(raw.status, intern)) },
    ...kubeletTagOf(raw.status),
  });
}

/** The older of two conflicting objects wins. */
export function creationOf({ metadata: { creationTimestamp } }: RawObject): { creationTimestamp?: string } {
  return typeof creationTimestamp === "string" ? { creationTimestamp } : {};
}

type KeyFilter = (key: string) => boolean;

function keptLabels(
  raw: RawObject,
  label: string,
  isNearMiss: KeyFilter,
  intern: Intern,
): Record<string, string> | undefined {
  let kept: Record<string, string> | undefined;
  const labels = raw.metadata.labels ?? {};
  for (const name in labels) {
    const value = labels[name];
    if (typeof value === "string" && (name === label || isNearMiss(name))) {
      kept ??= {};
      kept[name] = name === label ? intern(value) : "";
    }
  }
  return kept;
}

function keptAnnotations(
  raw: RawObject,
  cniAnnotations: readonly string[],
  isNearMiss: KeyFilter,
  intern: Intern,
): Record<string, string> {
  const kept: Record<string, string> = {};
  for (const [name, value] of Object.entries(raw.metadata.annotations ?? {})) {
    if (typeof value !== "string") continue;
    if (KEPT_PREFIXES.some((prefix) => name.startsWith(prefix)) || cniAnnotations.includes(name))
      kept[name] = INTERNED_ANNOTATIONS.has(name) ? intern(value) : value;
    else if (isNearMiss(name)) kept[name] = "";
  }
  return kept;
}

function keptSpec(spec: unknown): NodeObject["spec"] {
  const { podCIDR, podCIDRs, unschedulable } = fieldsOf(spec);
  return {
    podCIDR: typeof podCIDR === "string" ? podCIDR : undefined,
    podCIDRs: Array.isArray(podCIDRs)
      ? trimmed(podCIDRs.filter((cidr) => typeof cidr === "string"))
      : undefined,
    ...(unschedulable === true && { unschedulable }),
  };
}

function addresses(status: unknown, intern: Intern): { type: string; address: string }[] {
  const listed = fieldsOf(status).addresses;
  if (!Array.isArray(listed)) return [];
  return listed.flatMap((entry) => {
    const { type, address } = fieldsOf(entry);
    if (typeof type !== "string" || typeof address !== "string") return [];
    return [{ type: intern(type), address }];
  });
}

/** The interner is cleared when it is full, which bounds its memory. */
const MAX_INTERNED_STRINGS = 4_096;

type Intern = (text: string) => string;

/**
 * Deduplicates strings that repeat across objects, such as `InternalIP` or a region, because JSON.parse
 * allocates each occurrence. Do not use it for unique values such as keys and addresses.
 */
function createInterner(): Intern {
  const known = new Map<string, string>();
  return (text) => {
    const same = known.get(text);
    if (same !== undefined) return same;
    if (known.size >= MAX_INTERNED_STRINGS) known.clear();
    known.set(text, text);
    return text;
  };
}
