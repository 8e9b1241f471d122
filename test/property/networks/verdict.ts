/** Compares the paths that work in a network with the model, and with what its agents report. Pure. */
import type { NetworkModel } from "./model.ts";

export interface PathEndpoint {
  readonly node: string;
  readonly address: string;
  readonly isPod: boolean;
}

export interface ProbedPath {
  /** As the lab's patterns spell it. */
  readonly name: string;
  readonly from: PathEndpoint;
  readonly to: PathEndpoint;
  /** Undefined if the path works. */
  readonly failure?: string | undefined;
}

/** What one agent reports. */
export interface AgentReport {
  readonly node: string;
  /** Undefined if the node is excluded from the mesh. */
  readonly leader: string | undefined;
  readonly broken: readonly { readonly to: string; readonly cause: string }[];
  readonly problems: readonly { readonly node: string; readonly reason: string }[];
}

export interface Verdict {
  readonly working: number;
  /** Paths that are broken, need not work, and are named by a finding. */
  readonly named: number;
  /** One for each path that fails the test. */
  readonly faults: readonly { readonly path: ProbedPath; readonly message: string }[];
  /** Reports of a broken path between nodes whose pods reach each other. */
  readonly falseAlarms: readonly string[];
}

/** Problems that say that a node's own address is not routed. They excuse no path between pods. */
const ADDRESS_PROBLEMS: ReadonlySet<string> = new Set(["duplicate-prefix"]);

export function judge(
  model: NetworkModel,
  paths: readonly ProbedPath[],
  reports: readonly AgentReport[],
): Verdict {
  const broken = paths.flatMap((path): ProbedPath | [] => {
    // A probe cannot tell which of the two answered.
    const failure = model.isShadowed(path.from.node, path.to.node, path.to.address)
      ? "another node has this address too"
      : path.failure;
    return failure === undefined ? [] : { ...path, failure };
  });
  const faults = broken.flatMap((path) => {
    const why = whyRequired(model, path);
    if (why !== undefined) return { path, message: `must work, because ${why}` };
    return isNamed(model, path, reports) ? [] : { path, message: "no finding names it" };
  });
  const named = broken.length - faults.length;
  for (const path of paths) {
    if (!broken.some(({ name }) => name === path.name) && capturesSilently(model, path, reports))
      faults.push({
        path,
        message: "works by taking an address of the sender's LAN, and no finding says so",
      });
  }
  const falseAlarms = reports.flatMap(({ node, broken: reported }) =>
    reported
      .filter(({ to }) => !broken.some((path) => isBetweenPods(path, node, to)))
      .map(({ to, cause }) => `${node} reports ${cause} for ${to}, but their pods reach each other`),
  );
  return { working: paths.length - broken.length, named, faults, falseAlarms };
}

function whyRequired(model: NetworkModel, { from, to }: ProbedPath): string | undefined {
  if (model.lacksSource(from.node, to.node, to.address)) return undefined;
  const isAmbiguous = [from, to].some(({ node, address }) => model.isAmbiguous(node, address));
  return isAmbiguous && from.node !== to.node ? undefined : model.whyConnected(from.node, to.node);
}

/** A finding names a path if it is about a hop of its route, or about the address of a node at its end. */
function isNamed(model: NetworkModel, { from, to }: ProbedPath, reports: readonly AgentReport[]): boolean {
  const own = reports.find(({ node }) => node === from.node)?.problems ?? [];
  if (
    model.lacksSource(from.node, to.node, to.address) &&
    own.some(({ reason }) => reason === "source-address-missing")
  )
    return true;
  const leaderOf = (node: string) => reports.find((report) => report.node === node)?.leader ?? node;
  const leaders = [leaderOf(from.node), leaderOf(to.node)];
  const route = [from.node, ...(leaders[0] === leaders[1] ? [] : leaders), to.node];
  const addressed = [from, to].flatMap(({ address }) => model.holdersOf(address));
  return reports.some(
    ({ node, broken, problems }) =>
      (route.includes(node) && broken.some((hop) => route.includes(hop.to))) ||
      problems.some((problem) => ADDRESS_PROBLEMS.has(problem.reason) && addressed.includes(problem.node)),
  );
}

function capturesSilently(
  model: NetworkModel,
  { from, to }: ProbedPath,
  reports: readonly AgentReport[],
): boolean {
  const problems = reports.find(({ node }) => node === from.node)?.problems ?? [];
  return (
    model.looksLocal(from.node, to.node, to.address) &&
    !problems.some(({ reason }) => reason === "local-network-overlap")
  );
}

function isBetweenPods({ from, to }: ProbedPath, a: string, b: string): boolean {
  return from.isPod && to.isPod && [from.node, to.node].every((node) => node === a || node === b);
}
