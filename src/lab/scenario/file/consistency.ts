/** Checks what the schema cannot: references between the parts of a scenario file, and its ranges. Pure. */

import { containsPrefix, familyBits, type Prefix, parseAddress, parsePrefix } from "../../../ip/index.ts";
import { ScenarioError } from "../../errors.ts";
import { faultTargets, type TargetKind } from "../../faults/index.ts";
import { reachesInternet, resolveHosts } from "../addressing.ts";
import { makeBlueprint } from "../blueprint.ts";
import { familyOf, OWN_AGENT, podCIDRsOf, scenarioHosts } from "../scenario.ts";
import { type Ends, matchingPairs, withoutFamily } from "./patterns.ts";
import { hostsOf, isNode, joiningNodes, planOf, podNames } from "./plan.ts";
import type { FileHost, ScenarioFile } from "./schema.ts";
import { type KeyPath, unknownName, Violation, valueText } from "./violation.ts";

/** Returns the violations of the first group of checks that fails. A file without violations can be built. */
export function checkConsistency(file: ScenarioFile): Violation[] {
  const malformed = checkIPv6Syntax(file);
  if (malformed.length > 0) return malformed;
  const unbuildable = checkTopology(file);
  if (unbuildable.length > 0) return unbuildable;
  const stranded = checkApiReachable(file);
  if (stranded.length > 0) return stranded;
  const ranges = checkRanges(file);
  if (ranges.length > 0) return ranges;
  const checks = [checkAgents, checkFaultTargets, checkJoins, checkPathEnds, checkExpectedHosts];
  return checks.flatMap((check) => check(file));
}

/** The schema checks only the characters of IPv6 values. Those of the network are parsed when it is built. */
function checkIPv6Syntax(file: ScenarioFile): Violation[] {
  return hostEntries(file).flatMap(({ host, path }) => {
    const { podCIDR6, externalIP } = isNode(host) ? host : {};
    const allowedIPs = host.kind === "peer" ? host.allowedIPs : undefined;
    return findStrings({ podCIDR6, externalIP, allowedIPs }, path)
      .filter(
        ({ text }) => familyOf(text) === "IPv6" && (parsePrefix(text) ?? parseAddress(text)) === undefined,
      )
      .map(({ path: at, text }) => new Violation(at, `is not valid IPv6 (${valueText(text)})`));
  });
}

/** Even a large machine cannot run more: the number of paths grows with the square of the hosts. */
const MAX_HOSTS = 500;

function checkTopology(file: ScenarioFile): Violation[] {
  const { length } = hostsOf(file);
  if (length > MAX_HOSTS) return [new Violation([], `has ${length} hosts; the limit is ${MAX_HOSTS}`)];
  if (!hostsOf(file).some(isNode)) return [new Violation([], "must have at least one host of kind node")];
  try {
    makeBlueprint(planOf(file).scenario);
    return [];
  } catch (error) {
    if (!(error instanceof ScenarioError)) throw error;
    return [new Violation(guessPath(file, error.message), `is invalid: ${error.message}`)];
  }
}

/** Finds nodes without a route to the API server. They would only fail later, with a timeout. */
function checkApiReachable(file: ScenarioFile): Violation[] {
  const resolved = resolveHosts(planOf(file).scenario);
  const api = resolved.find(({ spec }) => spec.role?.kind === "control-plane");
  const family = api?.publicAddress === undefined ? 6 : 4;
  // Both lists are in file order.
  return hostEntries(file).flatMap(({ host, path }, index) => {
    const own = resolved[index];
    if (own === api && (host.public ?? host.public6) === undefined)
      return [new Violation([...path, "public"], "is missing")];
    if (own === undefined || !isNode(host) || reachesInternet(own, family)) return [];
    if (family === 6)
      return [
        new Violation(path, "cannot reach the API server, which has only IPv6: give it a public6 address"),
      ];
    const orNat = own.site?.lan === undefined ? "" : `, or add a nat to site ${own.site.name}`;
    return [new Violation(path, `cannot reach the API server: give it a public address${orNat}`)];
  });
}

/** Guesses which value a message is about: the last string in the topology that the message contains. */
function guessPath({ places, hosts }: ScenarioFile, message: string): KeyPath {
  const tokens = new Set(message.split(/[\s(),]+/).map((token) => token.replace(/:$/, "")));
  const found = findStrings({ places, hosts }, []).findLast(({ text }) => tokens.has(text));
  return found?.path ?? [];
}

function findStrings(value: unknown, path: KeyPath): { path: KeyPath; text: string }[] {
  if (typeof value === "string") return [{ path, text: value }];
  if (typeof value !== "object" || value === null) return [];
  const entries: (readonly [string | number, unknown])[] = Array.isArray(value)
    ? value.map((element: unknown, index) => [index, element] as const)
    : Object.entries(value);
  return entries.flatMap(([key, part]) => findStrings(part, [...path, key]));
}

function checkFaultTargets(file: ScenarioFile): Violation[] {
  return (file.faults ?? []).flatMap((step, index) =>
    Object.entries(step).flatMap(([key, value]) => {
      const target = faultTargets(step.fault).get(key);
      if (target === undefined || typeof value !== "string") return [];
      const known = targetNames(file, target);
      if (known.includes(value)) return [];
      return [new Violation(["faults", index, key], unknownName(TARGET_DESCRIPTIONS[target], value, known))];
    }),
  );
}

function checkAgents(file: ScenarioFile): Violation[] {
  const known = targetNames(file, "agent");
  if (known.lastIndexOf(OWN_AGENT) > 0)
    return [new Violation(["agents", OWN_AGENT], "is the name of the lab's own agent; choose another")];
  const nodes = hostEntries(file).flatMap(({ host, path }) => (isNode(host) ? { ...host, path } : []));
  return [{ agent: file.agent, path: [] }, ...nodes].flatMap(({ agent, path }) =>
    agent === undefined || known.includes(agent)
      ? []
      : new Violation([...path, "agent"], unknownName("an agent", agent, known)),
  );
}

function checkJoins({ faults = [] }: ScenarioFile): Violation[] {
  return faults.flatMap((step, index) => {
    const isEarly =
      ["join", "replace-agent"].includes(step.fault) &&
      "host" in step &&
      joiningNodes(faults.slice(index + 1)).some((node) => node === step.host);
    return isEarly ? new Violation(["faults", index, "host"], "names a node that joins in a later step") : [];
  });
}

const TARGET_DESCRIPTIONS: Readonly<Record<TargetKind, string>> = {
  agent: "an agent",
  host: "a host",
  node: "a node",
  nat: "a site with NAT",
  "host-or-nat": "a host or a site with NAT",
};

function targetNames(file: ScenarioFile, target: TargetKind): string[] {
  const nats = (file.places ?? []).filter(({ nat }) => nat !== undefined).map(({ name }) => name);
  switch (target) {
    case "agent":
      return [OWN_AGENT, ...Object.keys(file.agents ?? {})];
    case "host":
      return hostNames(file);
    case "node":
      return hostsOf(file)
        .filter(isNode)
        .map(({ name }) => name);
    case "nat":
      return nats;
    case "host-or-nat":
      return [...hostNames(file), ...nats];
  }
}

function hostNames(file: ScenarioFile): string[] {
  return scenarioHosts(planOf(file).scenario).map((host) => host.name);
}

function checkExpectedHosts(file: ScenarioFile): Violation[] {
  const names = hostNames(file);
  return Object.keys(file.expect?.hosts ?? {})
    .filter((name) => !names.includes(name))
    .map((name) => new Violation(["expect", "hosts", name], unknownName("a host", name, names)));
}

/** A default range uses one byte for the host's number. */
const MAX_DEFAULT_RANGES = 254;

/** The network, bridge and broadcast addresses of a pod CIDR. */
const RESERVED_ADDRESSES = 3;

interface HostEntry {
  readonly host: FileHost;
  readonly path: KeyPath;
}

function hostEntries({ places = [], hosts = [] }: ScenarioFile): HostEntry[] {
  return [
    ...places.flatMap((site, at) =>
      site.hosts.map((host, index) => ({ host, path: ["places", at, "hosts", index] })),
    ),
    ...hosts.map((host, index) => ({ host, path: ["hosts", index] })),
  ];
}

function checkRanges(file: ScenarioFile): Violation[] {
  const hosts = hostEntries(file);
  const beyond = checkDefaultsAvailable(hosts);
  return beyond.length > 0 ? beyond : [...checkDefaultOverlaps(file, hosts), ...checkPodCapacity(hosts)];
}

function checkDefaultsAvailable(hosts: readonly HostEntry[]): Violation[] {
  const nodes = hosts.filter(({ host }) => isNode(host)).slice(MAX_DEFAULT_RANGES);
  const peers = hosts.filter(({ host }) => host.kind === "peer").slice(MAX_DEFAULT_RANGES);
  return [...nodes, ...peers].flatMap(({ host, path }) => {
    const key = rangeKey(host);
    if (key in host) return [];
    return [
      new Violation(
        [...path, key],
        `is missing: only the first ${MAX_DEFAULT_RANGES} hosts of a kind get a default`,
      ),
    ];
  });
}

interface Range {
  readonly owner: string;
  readonly prefix: Prefix;
  /** Undefined for a default range. */
  readonly path: KeyPath | undefined;
  readonly key: string;
}

/** Finds explicit ranges inside another host's default range. Other overlaps are assumed to be deliberate. */
function checkDefaultOverlaps(file: ScenarioFile, hosts: readonly HostEntry[]): Violation[] {
  const ranges = rangesOf(file, hosts);
  const defaults = ranges.filter(({ path }) => path === undefined);
  return ranges.flatMap(({ owner, prefix, path }) => {
    if (path === undefined) return [];
    const other = defaults.find((range) => range.owner !== owner && containsPrefix(range.prefix, prefix));
    if (other === undefined) return [];
    const overlap = `overlaps the default range of ${other.owner} (${other.prefix.text})`;
    return [new Violation(path, `${overlap}; set ${other.key} on that host too`)];
  });
}

function rangesOf(file: ScenarioFile, hosts: readonly HostEntry[]): Range[] {
  const planned = scenarioHosts(planOf(file).scenario);
  return hosts.flatMap(({ host, path }) => {
    const role = planned.find(({ name }) => name === host.name)?.role;
    const texts = role?.kind === "node" ? podCIDRsOf(role) : role?.kind === "peer" ? role.allowedIPs : [];
    return texts.flatMap((text) => {
      const prefix = parsePrefix(text);
      if (prefix === undefined) return [];
      const key = isNode(host) && prefix.family === 6 ? "podCIDR6" : rangeKey(host);
      return [{ owner: host.name, prefix, path: key in host ? [...path, key] : undefined, key }];
    });
  });
}

function rangeKey(host: FileHost): "podCIDR" | "allowedIPs" {
  return isNode(host) ? "podCIDR" : "allowedIPs";
}

function checkPodCapacity(hosts: readonly HostEntry[]): Violation[] {
  return hosts.flatMap(({ host, path }) => {
    if (!isNode(host)) return [];
    const { pods = 1 } = host;
    return (["podCIDR", "podCIDR6"] as const).flatMap((key) => {
      const prefix = parsePrefix(host[key] ?? "");
      if (prefix === undefined) return [];
      const capacity = Math.max(0, 2 ** (familyBits(prefix.family) - prefix.length) - RESERVED_ADDRESSES);
      if (pods <= capacity) return [];
      const message = `is too small for ${pods} pods (${host[key]} has ${capacity} usable addresses)`;
      return [new Violation([...path, key], message)];
    });
  });
}

/** Each stream is a process. With more, pings would be lost to CPU contention and not to the fault. */
const MAX_STREAMS = 12;

type Kind = "pods" | "nodes" | "peers";

interface End {
  readonly name: string;
  readonly kind: Kind;
}

/** Checks that path ends have unique names, and that every pattern matches a path. */
function checkPathEnds(file: ScenarioFile): Violation[] {
  const duplicates = checkUniqueNames(file);
  if (duplicates.length > 0) return duplicates;
  return [...checkAnyPath(file), ...checkExpectedPaths(file), ...checkStreams(file)];
}

/** Pods are named after their nodes, so node `a` with two pods conflicts with node `a-2` and host `pod-a`. */
function checkUniqueNames(file: ScenarioFile): Violation[] {
  const owners = new Map<string, string>();
  return hostEntries(file).flatMap(({ host, path }) => {
    const names = endsOf(host).map(({ name }) => name);
    const taken = names.find((name) => owners.has(name));
    for (const name of names) owners.set(name, owners.get(name) ?? host.name);
    if (taken === undefined) return [];
    const message = `conflicts with host ${owners.get(taken)}: both have a path end named ${taken}`;
    return [new Violation([...path, "name"], message)];
  });
}

function checkAnyPath(file: ScenarioFile): Violation[] {
  const ends = checkedEnds(file);
  if (ends.length > 1 && ends.some(({ kind }) => kind !== "peers")) return [];
  return [new Violation(file.ends === undefined ? [] : ["ends"], "leaves no paths to check")];
}

type Patterns = readonly [path: KeyPath, patterns: readonly string[] | undefined];

function checkExpectedPaths(file: ScenarioFile): Violation[] {
  const { reachable, unreachable, keepSource, after } = file.expect ?? {};
  const expected: Patterns[] = [
    [["expect", "reachable"], reachable],
    [["expect", "unreachable"], unreachable],
    [["expect", "keepSource"], keepSource],
    [["expect", "after", "reachable"], after?.reachable],
    [["expect", "after", "unreachable"], after?.unreachable],
  ];
  const ends = checkedEnds(file);
  const peers = new Set(ends.filter(({ kind }) => kind === "peers").map(({ name }) => name));
  const names = ends.map(({ name }) => name);
  // Paths between two peers are never checked.
  const isChecked = ({ from, to }: Ends): boolean => !(peers.has(from) && peers.has(to));
  return expected.flatMap((patterns) => checkPatterns(patterns, names, isChecked));
}

function checkStreams(file: ScenarioFile): Violation[] {
  return (file.faults ?? []).flatMap(({ streams }, index, steps) => {
    const absent = joiningNodes(steps.slice(index));
    const hosts = hostsOf(file).filter(({ name }) => !absent.includes(name));
    const names = hosts.flatMap((host) => endsOf(host).map(({ name }) => name));
    const path = ["faults", index, "streams"];
    return [...checkPatterns([path, streams], names, () => true), ...checkStreamCount(path, streams, names)];
  });
}

function checkPatterns(
  [path, patterns = []]: Patterns,
  names: readonly string[],
  isPath: (pair: Ends) => boolean,
): Violation[] {
  return patterns.flatMap((pattern, index) => {
    const at = [...path, index];
    const unknown = withoutFamily(pattern)
      .split(" -> ")
      .filter((name) => !name.includes("*") && !names.includes(name));
    if (unknown.length > 0)
      return unknown.map((name) => new Violation(at, unknownName("a pod, node or peer", name, names)));
    if (matchingPairs(names, [withoutFamily(pattern)]).some(isPath)) return [];
    return [new Violation(at, `matches no path (${valueText(pattern)}); valid names: ${names.join(", ")}`)];
  });
}

function checkStreamCount(
  path: KeyPath,
  patterns: readonly string[] = [],
  names: readonly string[],
): Violation[] {
  const { length } = matchingPairs(names, patterns);
  return length > MAX_STREAMS
    ? [new Violation(path, `matches ${length} paths; the limit is ${MAX_STREAMS} streams`)]
    : [];
}

function checkedEnds(file: ScenarioFile): End[] {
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
