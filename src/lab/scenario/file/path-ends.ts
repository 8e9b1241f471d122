/** Ends of paths in a scenario file: each has a name of its own, and the patterns of expectations and streams mean some. Pure. */
import { type KeyPath, Mistake, unknownName, valueText } from "./mistake.ts";
import { type Ends, matchingPairs } from "./patterns.ts";
import { hostsOf, isNode, planOf, podNames } from "./plan.ts";
import { hostsInFile } from "./ranges.ts";
import type { ScenarioFile } from "./schema.ts";
import type { FileHost } from "./topology-schema.ts";

/** Streams at the most: more of them would lose packets for want of processor, and not by the fault. */
const MOST_STREAMS = 12;

type Kind = "pods" | "nodes" | "peers";

interface End {
  readonly name: string;
  readonly kind: Kind;
}

/** What is wrong with names of ends and with patterns, each with its path. */
export function pathMistakes(file: ScenarioFile): Mistake[] {
  const twice = namesTwice(file);
  if (twice.length > 0) return twice;
  return [...noPath(file), ...patternMistakes(file), ...streamMistakes(file)];
}

/** Pods are called after their nodes: node `a` with two pods is in the way of a node `a-2`, and of a host `pod-a`. */
function namesTwice(file: ScenarioFile): Mistake[] {
  const owners = new Map<string, string>();
  return hostsInFile(file).flatMap(({ host, path }) => {
    const names = endsOf(host).map(({ name }) => name);
    const taken = names.find((name) => owners.has(name));
    for (const name of names) owners.set(name, owners.get(name) ?? host.name);
    if (taken === undefined) return [];
    const what = `makes two ends of paths that are called ${taken}, with ${owners.get(taken)}`;
    return [new Mistake([...path, "name"], `${what}: call it otherwise`)];
  });
}

function noPath(file: ScenarioFile): Mistake[] {
  const ends = lookedAt(file);
  if (ends.length > 1 && ends.some(({ kind }) => kind !== "peers")) return [];
  return [new Mistake(file.ends === undefined ? [] : ["ends"], "leaves no path to look at")];
}

type Patterns = readonly [path: KeyPath, patterns: readonly string[] | undefined];

function patternMistakes(file: ScenarioFile): Mistake[] {
  const { reachable, unreachable, after } = file.expect ?? {};
  const expected: Patterns[] = [
    [["expect", "reachable"], reachable],
    [["expect", "unreachable"], unreachable],
    [["expect", "after", "reachable"], after?.reachable],
    [["expect", "after", "unreachable"], after?.unreachable],
  ];
  const ends = lookedAt(file);
  const peers = new Set(ends.filter(({ kind }) => kind === "peers").map(({ name }) => name));
  const names = ends.map(({ name }) => name);
  // No look has paths from peer to peer.
  const isLookedAt = ({ from, to }: Ends): boolean => !(peers.has(from) && peers.has(to));
  return expected.flatMap((patterns) => idlePatterns(patterns, names, isLookedAt));
}

function streamMistakes(file: ScenarioFile): Mistake[] {
  const names = hostsOf(file).flatMap((host) => endsOf(host).map(({ name }) => name));
  return (file.faults ?? []).flatMap(({ streams }, index) => {
    const path = ["faults", index, "streams"];
    return [...idlePatterns([path, streams], names, () => true), ...tooManyStreams(path, streams, names)];
  });
}

function idlePatterns(
  [path, patterns = []]: Patterns,
  names: readonly string[],
  isPath: (pair: Ends) => boolean,
): Mistake[] {
  return patterns.flatMap((pattern, index) => {
    const at = [...path, index];
    const unknown = pattern.split(" -> ").filter((name) => !name.includes("*") && !names.includes(name));
    if (unknown.length > 0)
      return unknown.map((name) => new Mistake(at, unknownName("an end of paths", name, names)));
    if (matchingPairs(names, [pattern]).some(isPath)) return [];
    return [new Mistake(at, `means no path (${valueText(pattern)}); ends of paths are ${names.join(", ")}`)];
  });
}

function tooManyStreams(
  path: KeyPath,
  patterns: readonly string[] = [],
  names: readonly string[],
): Mistake[] {
  const { length } = matchingPairs(names, patterns);
  return length > MOST_STREAMS
    ? [new Mistake(path, `means ${length} paths; ${MOST_STREAMS} streams are the most`)]
    : [];
}

function lookedAt(file: ScenarioFile): End[] {
  const { ends } = planOf(file);
  return hostsOf(file)
    .flatMap(endsOf)
    .filter(({ kind }) => ends.has(kind));
}

function endsOf(host: FileHost): End[] {
  if (isNode(host)) {
    const pods = podNames(host.name, host.pods ?? 1).map((name): End => ({ name, kind: "pods" }));
    return [...pods, { name: host.name, kind: "nodes" }];
  }
  return host.kind === "peer" ? [{ name: host.name, kind: "peers" }] : [];
}
