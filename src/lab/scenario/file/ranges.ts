/** Ranges of pods and peers: what is given out by default is nobody else's, and pods have room. Pure. */
import { containsPrefix, type Prefix, parsePrefix } from "../../../ip/index.ts";
import { type KeyPath, Mistake } from "./mistake.ts";
import { isNode, planOf } from "./plan.ts";
import type { ScenarioFile } from "./schema.ts";
import type { FileHost } from "./topology-schema.ts";

/** Default ranges have one byte for the number of their host. */
const MOST_BY_DEFAULT = 254;

/** Addresses of a range that no pod gets: the network's, the bridge's, the broadcast address. */
const TAKEN = 3;

export interface PlacedInFile {
  readonly host: FileHost;
  readonly path: KeyPath;
}

/** All hosts of a file with their paths, in its order. */
export function hostsInFile({ places = [], hosts = [] }: ScenarioFile): PlacedInFile[] {
  return [
    ...places.flatMap((place, at) =>
      place.hosts.map((host, index) => ({ host, path: ["places", at, "hosts", index] })),
    ),
    ...hosts.map((host, index) => ({ host, path: ["hosts", index] })),
  ];
}

/** What is wrong with ranges, each with its path. */
export function rangeMistakes(file: ScenarioFile): Mistake[] {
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
    return [new Mistake([...path, key], `is missing: only the first ${MOST_BY_DEFAULT} get one by default`)];
  });
}

interface Range {
  readonly owner: string;
  readonly prefix: Prefix;
  /** Where the file has it; undefined when it is given out by default. */
  readonly path: KeyPath | undefined;
  readonly key: string;
}

/** Two that the file gives the same range meant it; so did who gives somebody a wider one. */
function takenDefaults(file: ScenarioFile, hosts: readonly PlacedInFile[]): Mistake[] {
  const ranges = rangesOf(file, hosts);
  const given = ranges.filter(({ path }) => path === undefined);
  return ranges.flatMap(({ owner, prefix, path }) => {
    if (path === undefined) return [];
    const other = given.find((range) => range.owner !== owner && containsPrefix(range.prefix, prefix));
    if (other === undefined) return [];
    const what = `lies in what ${other.owner} gets by default (${other.prefix.text})`;
    return [new Mistake(path, `${what}; give that one ${other.key} too`)];
  });
}

function rangesOf(file: ScenarioFile, hosts: readonly PlacedInFile[]): Range[] {
  const { places = [], hosts: outside = [] } = planOf(file).scenario;
  const planned = [...places.flatMap((place) => place.hosts), ...outside];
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
    return pods > room
      ? [
          new Mistake(
            [...path, "podCIDR"],
            `has no room for ${pods} pods (${podCIDR} has addresses for ${room})`,
          ),
        ]
      : [];
  });
}
