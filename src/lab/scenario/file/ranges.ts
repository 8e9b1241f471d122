import { containsPrefix, type Prefix, parsePrefix } from "../../../ip/index.ts";
import { scenarioHosts } from "../scenario.ts";
import { type KeyPath, Mistake } from "./mistake.ts";
import { isNode, planOf } from "./plan.ts";
import type { ScenarioFile } from "./schema.ts";
import type { FileHost } from "./topology-schema.ts";

/** A default range uses one byte for the host's number. */
const MOST_BY_DEFAULT = 254;

/** The network, bridge and broadcast addresses of a pod CIDR. */
const TAKEN = 3;

interface PlacedInFile {
  readonly host: FileHost;
  readonly path: KeyPath;
}

function hostsInFile({ places = [], hosts = [] }: ScenarioFile): PlacedInFile[] {
  return [
    ...places.flatMap((place, at) =>
      place.hosts.map((host, index) => ({ host, path: ["places", at, "hosts", index] })),
    ),
    ...hosts.map((host, index) => ({ host, path: ["hosts", index] })),
  ];
}

function rangeMistakes(file: ScenarioFile): Mistake[] {
  const hosts = hostsInFile(file);
  const beyond = beyondDefaults(hosts);
  return beyond.length > 0 ? beyond : [...takenDefaults(file, hosts), ...fullRanges(hosts)];
}

function beyondDefaults(hosts: readonly PlacedInFile[]): Mistake[] {
  const nodes = hosts.filter(({ host }) => isNode(host)).slice(MOST_BY_DEFAULT);
  const peers = hosts.filter(({ host }) => host.kind === "peer").slice(MOST_BY_DEFAULT);
  return [...nodes, ...peers].flatMap(({ host, path }) => {
    const key = rangeKey(host);
    if (key in host) return [];
    return [
      new Mistake(
        [...path, key],
        `is missing: only the first ${MOST_BY_DEFAULT} hosts of a kind get a default`,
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
function takenDefaults(file: ScenarioFile, hosts: readonly PlacedInFile[]): Mistake[] {
  const ranges = rangesOf(file, hosts);
  const given = ranges.filter(({ path }) => path === undefined);
  return ranges.flatMap(({ owner, prefix, path }) => {
    if (path === undefined) return [];
    const other = given.find((range) => range.owner !== owner && containsPrefix(range.prefix, prefix));
    if (other === undefined) return [];
    const overlap = `overlaps the default range of ${other.owner} (${other.prefix.text})`;
    return [new Mistake(path, `${overlap}; set ${other.key} on that host too`)];
  });
}

function rangesOf(file: ScenarioFile, hosts: readonly PlacedInFile[]): Range[] {
  const planned = scenarioHosts(planOf(file).scenario);
  return hosts.flatMap(({ host, path }) => {
    const role = planned.find(({ name }) => name === host.name)?.role;
    const key = rangeKey(host);
    const texts = role?.kind === "node" ? [role.podCIDR] : role?.kind === "peer" ? role.allowedIPs : [];
    return texts.flatMap((text) => {
      const prefix = parsePrefix(text);
      if (prefix === undefined) return [];
      return [{ owner: host.name, prefix, path: key in host ? [...path, key] : undefined, key }];
    });
  });
}

function rangeKey(host: FileHost): "podCIDR" | "allowedIPs" {
  return isNode(host) ? "podCIDR" : "allowedIPs";
}

function fullRanges(hosts: readonly PlacedInFile[]): Mistake[] {
  return hosts.flatMap(({ host, path }) => {
    if (!isNode(host) || host.podCIDR === undefined) return [];
    const { podCIDR, pods = 1 } = host;
    const length = parsePrefix(podCIDR)?.length ?? 0;
    const room = Math.max(0, 2 ** (32 - length) - TAKEN);
    if (pods <= room) return [];
    const message = `is too small for ${pods} pods (${podCIDR} has ${room} usable addresses)`;
    return [new Mistake([...path, "podCIDR"], message)];
  });
}
