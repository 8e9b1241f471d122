/**
 * Finds annotations and labels that are valid, but probably not what their writer meant. They are only reported,
 * and keep the meaning that Kilo and older agents give them.
 */
import { AGENT_ANNOTATION, ANNOTATION_PREFIX } from "../../names.ts";
import type { NodeObject } from "../../objects.ts";
import { nodeProblem, type Problem, quoted } from "../../problems.ts";
import { ANNOTATIONS, annotationsOf, isFalseValue, locationOf } from "../annotations.ts";
import { fold, isWithinEdits, nearestWord, tidy } from "./spelling.ts";
import { suggestion } from "./suggestions.ts";

export { fold, nearestWord } from "./spelling.ts";

/** Only ClusterMesh reads `clustermesh-endpoint`. */
const KNOWN_KEYS: readonly string[] = [
  ...Object.values(ANNOTATIONS),
  AGENT_ANNOTATION,
  `${ANNOTATION_PREFIX}clustermesh-endpoint`,
];

/** By the name after the slash. Includes other words for the same thing. */
const KEY_BY_NAME: ReadonlyMap<string, string> = new Map([
  ...KNOWN_KEYS.map((key) => [key.slice(key.indexOf("/") + 1), key] as const),
  ...aliases(ANNOTATIONS.persistentKeepalive, "keepalive", "persistent-keepalive-interval"),
  ...aliases(ANNOTATIONS.allowedLocationIPs, "allowed-ips", "location-ips", "location-allowed-ips"),
  ...aliases(ANNOTATIONS.forceEndpoint, "force-external-ip", "force-public-ip"),
  ...aliases(ANNOTATIONS.forceInternalIP, "force-ip", "force-private-ip"),
  ...aliases(ANNOTATIONS.location, "region", "force-location"),
  ...aliases(ANNOTATIONS.leader, "is-leader", "force-leader"),
  ...aliases(ANNOTATIONS.granularity, "mesh-granularity"),
]);

function aliases(key: string, ...names: string[]) {
  return names.map((name) => [name, key] as const);
}

const MAX_CACHED_KEYS = 1_024;

/** Nodes share their keys, so few are ever examined. The cache is cleared when it is full. */
function memoizeByKey<Value extends string | boolean>(
  compute: (key: string) => Value,
): (key: string) => Value {
  const cache = new Map<string, Value>();
  return (key) => {
    const cached = cache.get(key);
    if (cached !== undefined) return cached;
    if (cache.size >= MAX_CACHED_KEYS) cache.clear();
    const value = compute(key);
    cache.set(key, value);
    return value;
  };
}

/** The Node annotation that a key is or resembles, or "". */
const intendedAnnotation = memoizeByKey((key) => findIntendedAnnotation(key) ?? "");

function findIntendedAnnotation(key: string): string | undefined {
  const slash = key.lastIndexOf("/");
  if (slash < 0) {
    // Without a prefix, a single word such as `location` may belong to anyone.
    return key.includes("-") && KEY_BY_NAME.has(key) ? KEY_BY_NAME.get(key) : nearestWord(key, KNOWN_KEYS);
  }
  const prefix = fold(key.slice(0, slash));
  const isOurs =
    /^(kilo|kilomesh|squat|kilosquat|kilomeshsquat|squatkilo)(ai|io|com|dev|org)?$/.test(prefix) ||
    nearestWord(prefix, [ANNOTATION_PREFIX, "kilomesh.io"]) !== undefined;
  return isOurs
    ? KEY_BY_NAME.get(nearestWord(key.slice(slash + 1), [...KEY_BY_NAME.keys()]) ?? "")
    : undefined;
}

function resemblesLabel(key: string, label: string): boolean {
  if (label === "" || Math.abs(key.length - label.length) > 2) return false;
  return isWithinEdits(key.toLowerCase(), label.toLowerCase(), label.length < 12 ? 1 : 2);
}

/** Selects the annotation and label keys that a cache must keep, for `nodeNearMisses` to see them. */
export function nearMissKeyFilter(topologyLabel: string): (key: string) => boolean {
  return memoizeByKey((key) => intendedAnnotation(key) !== "" || resemblesLabel(key, topologyLabel));
}

export function nearMisses(nodes: readonly NodeObject[], topologyLabel: string): Problem[] {
  const locations = nodes.map((node) => locationOf(node, topologyLabel) ?? "");
  return [
    ...nodes.flatMap((node) => nodeNearMisses(node, topologyLabel)),
    ...locationNearMisses(nodes, locations),
  ];
}

/** The near misses that show in one Node. */
export function nodeNearMisses(node: NodeObject, topologyLabel: string): Problem[] {
  const { name } = node.metadata;
  const leader = annotationsOf(node)[ANNOTATIONS.leader];
  const problems = ignoredKeys(node, topologyLabel).map((text) =>
    nodeProblem(name, "annotation-unknown", text),
  );
  if (leader === undefined || !looksFalse(leader)) return problems;
  const message = `annotation ${ANNOTATIONS.leader} is ${quoted(leader)}, which counts as true; remove it if you mean "false"`;
  return [...problems, nodeProblem(name, "annotation-suspicious", message)];
}

function ignoredKeys(node: NodeObject, topologyLabel: string): string[] {
  const annotations = annotationsOf(node);
  const labels = node.metadata.labels ?? {};
  const hasLocation = locationOf(node, topologyLabel) !== undefined;
  const messages: string[] = [];
  for (const key of Object.keys(annotations)) {
    const intended = intendedAnnotation(key);
    if (intended === key) continue;
    // Newer agents may write other annotations, but only under kilomesh.io.
    if (intended !== "" || key.startsWith(ANNOTATION_PREFIX))
      messages.push(`unknown annotation ${quoted(key)} is ignored${suggestion(intended || undefined)}`);
    else if (!hasLocation && resemblesLabel(key, topologyLabel))
      messages.push(`annotation ${quoted(key)} is ignored; did you mean the label ${topologyLabel}?`);
  }
  for (const key of Object.keys(labels)) {
    if (key === topologyLabel) continue;
    const intended = intendedAnnotation(key);
    if (intended !== "" && annotations[intended] === undefined)
      messages.push(`label ${quoted(key)} is ignored; did you mean the annotation ${intended}?`);
    else if (!hasLocation && resemblesLabel(key, topologyLabel))
      messages.push(`label ${quoted(key)} is ignored${suggestion(topologyLabel)}`);
  }
  return messages;
}

function looksFalse(text: string): boolean {
  if (isFalseValue(text)) return false;
  return (
    /^(n|f|0|no|off|none|never|disabled?)$/.test(fold(text)) || nearestWord(text, ["false"]) !== undefined
  );
}

/**
 * Reports locations with stray characters, and those that differ from another only in case or separators.
 * @param locations of each node, in the same order
 */
export function locationNearMisses(nodes: readonly NodeObject[], locations: readonly string[]): Problem[] {
  // Each node votes for its spelling. A label breaks a tie, because annotations are typed by hand.
  const votes = new Map<string, number>();
  for (const [index, node] of nodes.entries()) {
    const location = locations[index] ?? "";
    const bonus = annotationsOf(node)[ANNOTATIONS.location] === undefined ? 1 : 0;
    votes.set(location, (votes.get(location) ?? 0) + nodes.length + bonus);
  }
  const intended = intendedLocations(votes);
  if (intended.size === 0) return [];
  return nodes.flatMap(({ metadata }, index) => {
    const location = locations[index] ?? "";
    const meant = intended.get(location);
    if (meant === undefined) return [];
    const message = `location ${quoted(location)} counts as a separate location${suggestion(meant)}`;
    return [nodeProblem(metadata.name, "annotation-suspicious", message)];
  });
}

/** Maps each doubtful spelling to the one that was probably meant. */
function intendedLocations(votes: ReadonlyMap<string, number>): Map<string, string> {
  const spellings = [...votes].map(([location, count]) => {
    // Most are plain, and this runs in every reconcile.
    if (/^[a-z\d-]*$/.test(location)) return { location, count, clean: location, group: location };
    const clean = tidy(location);
    return { location, count, clean, group: clean.toLowerCase().replaceAll(/[\p{Pd}_ ]/gu, "-") };
  });
  const best = new Map<string, (typeof spellings)[number]>();
  for (const spelling of spellings) {
    if (spelling.clean !== spelling.location) continue;
    const { count = 0, location = "" } = best.get(spelling.group) ?? {};
    if (spelling.count > count || (spelling.count === count && spelling.location > location))
      best.set(spelling.group, spelling);
  }
  const intended = new Map<string, string>();
  for (const { location, clean, group } of spellings) {
    const meant = best.get(group)?.location ?? clean;
    if (meant !== location) intended.set(location, meant);
  }
  return intended;
}
