/** Combines the probe rounds of all agents into one outcome for each path, and finds whom failures share. */
import { compareBytes } from "../../mesh/index.ts";
import type { ProbePath, ProbeResult } from "../probe-report.ts";
import type { AgentEvidence, MeshEvidence } from "./evidence.ts";
import type { Group } from "./findings.ts";

export interface Path extends ProbeResult {
  /** The node that probed. */
  readonly from: string;
}

export function isDown({ small, connects }: ProbeResult): boolean {
  return small.received === 0 && connects !== true;
}

/** Whether the probe failed on its own host, for example because a route or the firewall refused it. */
export function wasNotSent(result: ProbeResult): boolean {
  return isDown(result) && ["NO_MESH_ROUTE", "EPERM", "ENETUNREACH"].includes(localErrorOf(result));
}

export function localErrorOf({ small: { error } }: ProbeResult): string {
  return error?.from === undefined ? (error?.code ?? "") : "";
}

/** Large packets vanish. If the sender is told the MTU instead, path MTU discovery works. */
export function isBlackHole({ full }: ProbeResult): boolean {
  return full !== undefined && full.received === 0 && full.error?.code !== "EMSGSIZE";
}

/** The best result of any round counts, so that a lost packet or a first handshake is no finding. */
export function bestResults({ probes }: Pick<AgentEvidence, "probes">): ProbeResult[] {
  const quality = (result: ProbeResult) => {
    if (isDown(result)) return -1;
    return isBlackHole(result) ? (result.pathMtu ?? 0) : Number.POSITIVE_INFINITY;
  };
  const best = new Map<string, ProbeResult>();
  for (const result of probes.flatMap((reply) => (reply.ok ? reply.value.results : []))) {
    const key = `${result.path} ${result.node}`;
    const previous = best.get(key);
    if (previous === undefined || quality(result) >= quality(previous)) best.set(key, result);
  }
  return [...best.values()];
}

export class Paths {
  /** Sorted by the probing node. */
  readonly all: readonly Path[];
  readonly #byEnds: ReadonlyMap<string, Path>;

  constructor(agents: MeshEvidence["agents"]) {
    this.all = [...agents]
      .sort(([a], [b]) => compareBytes(a, b))
      .flatMap(([from, agent]) => bestResults(agent).map((result) => ({ ...result, from })));
    this.#byEnds = new Map(this.all.map((path) => [`${path.path} ${path.from} ${path.node}`, path]));
  }

  find(kind: ProbePath, from: string, to: string): Path | undefined {
    return this.#byEnds.get(`${kind} ${from} ${to}`);
  }

  /** False also if the path was not probed. */
  works(kind: ProbePath, from: string, to: string): boolean {
    const path = this.find(kind, from, to);
    return path !== undefined && !isDown(path);
  }

  /** Whether either node got a reply from the other, which proves both directions. */
  connects(kind: ProbePath, a: string, b: string): boolean {
    return this.works(kind, a, b) || this.works(kind, b, a);
  }

  /** The paths of a kind on which neither end got a reply. */
  down(kind: ProbePath): Path[] {
    return this.all.filter((each) => each.path === kind && !this.connects(kind, each.from, each.node));
  }
}

/** A node that a failure may be attributed to. Failures are grouped only if the role is the same too. */
export interface Suspect<Role extends string> {
  readonly node: string;
  readonly role: Role;
}

export interface Attribution<T, Role extends string> extends Suspect<Role> {
  readonly failures: Group<T>;
}

/**
 * Explains failures with few suspects, by repeatedly taking the one that shares the most. A node whose port is
 * blocked is then one finding, however many tunnels it has.
 * @param suspectsOf in order of preference, for ties
 */
export function attribute<T, Role extends string>(
  failures: readonly T[],
  suspectsOf: (failure: T) => readonly Suspect<Role>[],
): Attribution<T, Role>[] {
  const candidates = new Map<string, Suspect<Role> & { open: Set<T> }>();
  const shares = new Map<T, Set<T>[]>();
  for (const failure of failures) {
    const sets = suspectsOf(failure).map((suspect) => {
      const key = `${suspect.role} ${suspect.node}`;
      const candidate = candidates.get(key) ?? { ...suspect, open: new Set<T>() };
      candidates.set(key, candidate);
      return candidate.open.add(failure);
    });
    shares.set(failure, sets);
  }
  const found: Attribution<T, Role>[] = [];
  while (candidates.size > 0) {
    const { node, role, open } = [...candidates.values()].reduce((a, b) =>
      b.open.size > a.open.size ? b : a,
    );
    const [first, ...more] = open;
    if (first === undefined) break;
    found.push({ node, role, failures: [first, ...more] });
    for (const failure of [first, ...more]) for (const set of shares.get(failure) ?? []) set.delete(failure);
  }
  return found;
}

/** Attributes each path to one of its two ends, and names the other ends. */
export function attributeToEnds<Each extends Path>(paths: readonly Each[]) {
  const ends = (path: Path) =>
    (wasNotSent(path) ? [path.from] : [path.node, path.from]).map((node) => ({ node, role: "end" }));
  return attribute(paths, ends).map(({ node, failures }) => ({
    node,
    failures,
    others: failures.map((path) => (path.node === node ? path.from : path.node)),
  }));
}
