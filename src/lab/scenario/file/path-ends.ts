import { type KeyPath, Mistake, unknownName, valueText } from "./mistake.ts";
import { type Ends, matchingPairs } from "./patterns.ts";
import { hostsOf, isNode, planOf, podNames } from "./plan.ts";
import { hostsInFile } from "./ranges.ts";
import type { ScenarioFile } from "./schema.ts";
import type { FileHost } from "./topology-schema.ts";

/** Each stream is a process. With more, pings would be lost to CPU contention and not to the fault. */
const MOST_STREAMS = 12;

type Kind = "pods" | "nodes" | "peers";

interface End {
  readonly name: string;
  readonly kind: Kind;
}

/** Checks that path ends have unique names, and that every pattern matches a path. */
function pathMistakes(file: ScenarioFile): Mistake[] {
  const twice = namesTwice(file);
  if (twice.length > 0) return twice;
  return [...noPath(file), ...patternMistakes(file), ...streamMistakes(file)];
}

/** Pods are named after their nodes, so node `a` with two pods conflicts with node `a-2` and host `pod-a`. */
function namesTwice(file: ScenarioFile): Mistake[] {
  const owners = new Map<string, string>();
  return hostsInFile(file).flatMap(({ host, path }) => {
    const names = endsOf(host).map(({ name }) => name);
    const taken = names.find((name) => owners.has(name));
    for (const name of names) owners.set(name, owners.get(name) ?? host.name);
    if (taken === undefined) return [];
    const message = `conflicts with host ${owners.get(taken)}: both have a path end named ${taken}`;
    return [new Mistake([...path, "name"], message)];
  });
}

function noPath(file: ScenarioFile): Mistake[] {
  const ends = lookedAt(file);
  if (ends.length > 1 && ends.some(({ kind }) => kind !== "peers")) return [];
  return [new Mistake(file.ends === undefined ? [] : ["ends"], "leaves no paths to check")];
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
  // Paths between two peers are never checked.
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
      return unknown.map((name) => new Mistake(at, unknownName("a pod, node or peer", name, names)));
    if (matchingPairs(names, [pattern]).some(isPath)) return [];
    return [new Mistake(at, `matches no path (${valueText(pattern)}); valid names: ${names.join(", ")}`)];
  });
}

function tooManyStreams(
  path: KeyPath,
  patterns: readonly string[] = [],
  names: readonly string[],
): Mistake[] {
  const { length } = matchingPairs(names, patterns);
  return length > MOST_STREAMS
    ? [new Mistake(path, `matches ${length} paths; the limit is ${MOST_STREAMS} streams`)]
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
