/** `lab demo --meshmesh`: three Cilium-like clusters join, move, leave and are evicted. */
import { setTimeout as sleep } from "node:timers/promises";
import { errorMessage } from "../../runtime/index.ts";
import type { Lab } from "../lab.ts";
import {
  type CheckedLink,
  type MeshCluster,
  MeshLab,
  meshScenario,
  newGossipKey,
  waitForMesh,
} from "../meshmesh/index.ts";
import { pollUntil } from "../wait.ts";
import { type DemoOptions, runDemoLab, type Verdict } from "./lifecycle.ts";
import { linkTable, meshmeshIntroduction, meshmeshSuggestions, PROOF_TEXT } from "./meshmesh-text.ts";
import { restartFailed } from "./supervise.ts";

const CLUSTERS = [
  { name: "north", id: 1, address: "203.0.113.10" },
  { name: "south", id: 2, address: "198.51.100.20" },
  { name: "west", id: 3, address: "192.0.2.30" },
];

const NEW_ADDRESS = "198.51.100.99";

/** Gossip declares a silent member dead after about 40 s. */
const DETECTION_TIMEOUT_MS = 120_000;

/** Imitates a kubelet's restart backoff. */
const RESTART_DELAY_MS = 1000;

/** Ends the story, because each step builds on the one before. */
class FailedCheck extends Error {}

interface Result extends Verdict {
  readonly mesh: MeshLab;
}

export function runMeshmeshDemo(options: DemoOptions): Promise<boolean> {
  return runDemoLab<Result>(
    {
      scenario: meshScenario(CLUSTERS),
      introduction: meshmeshIntroduction(CLUSTERS),
      usesWireguard: false,
      show,
      publish: async (_lab, { mesh }) => mesh.cluster("south").kubeconfig,
      suggestions: (lab, tools, { mesh }) => meshmeshSuggestions(running(mesh), lab.state.path, tools),
      supervise,
    },
    options,
  );
}

async function show(lab: Lab, options: DemoOptions): Promise<Result> {
  const { steps, print } = options;
  steps.begin("kube-apiserver, Cilium's objects and a TLS etcd in each cluster");
  const mesh = await MeshLab.startIn(lab, CLUSTERS);
  const checks = new Checks(options);
  try {
    await tellStory(mesh, checks, options);
    const summary = `${checks.proven}/${checks.proven} links ok as clusters joined, moved, left and were evicted`;
    print(`${summary}\n`);
    return { ok: true, summary, mesh };
  } catch (error) {
    if (!(error instanceof FailedCheck)) throw error;
    steps.end();
    for (const { name, process } of mesh.clusters)
      print(`--- kg meshmesh in ${name}${process?.running ? "" : " (exited)"}\n${process?.tail(5)}`);
    print(`\n${error.message}\n`);
    return { ok: false, summary: error.message, mesh };
  }
}

async function tellStory(mesh: MeshLab, checks: Checks, { steps, print }: DemoOptions): Promise<void> {
  const [north, south, west] = [mesh.cluster("north"), mesh.cluster("south"), mesh.cluster("west")];
  const all = [north, south, west];

  steps.begin(`starting kg meshmesh; south and west know only the gossip key and the seed ${north.seed}`);
  const keys = [newGossipKey()];
  for (const cluster of all) {
    await cluster.install({ keys, flags: cluster === north ? [] : [`--gossip-join-servers=${north.seed}`] });
    await cluster.start();
  }
  await checks.links([all]);
  print(PROOF_TEXT);
  await checks.status(south, ({ link }) => link?.ok === true);

  steps.begin(`the load balancers of south move from ${south.address} to ${NEW_ADDRESS}`);
  await south.changeAddress(NEW_ADDRESS);
  await checks.links([all]);

  await checks.kgctl(west, "leave");
  steps.begin("waiting until only north and south have entries");
  await checks.links([[north, south], [west]]);

  await checks.kgctl(west, "leave", "--undo");
  steps.begin("waiting until west is connected again");
  await checks.links([all]);

  steps.begin("north, the seed, loses power; waiting until gossip notices, about 40 s");
  await north.powerOff();
  await checks.status(south, ({ record, reachable }) => reachable === (record.name !== north.name));
  steps.begin("checking that north keeps its entries: it might only be cut off");
  await checks.keepsEntries(north, [south, west]);

  await checks.kgctl(south, "evict", north.name);
  steps.begin("waiting until west has removed north too");
  await checks.links([[south, west]]);
  await checks.status(west, ({ admission, entry }) => admission === "accepted" || entry === "absent");
}

/** The fields of a cluster in the status that the demo waits for. */
interface PeerStatus {
  readonly record: { readonly name: string };
  readonly admission: string;
  readonly reachable: boolean;
  readonly entry: string;
  readonly link?: { readonly ok: boolean };
}

/** Each method ends the current step, prints what it found, and throws `FailedCheck` if that is wrong. */
class Checks {
  /** The number of successful connections so far. */
  proven = 0;
  readonly #options: DemoOptions;

  constructor(options: DemoOptions) {
    this.#options = options;
  }

  async links(groups: readonly (readonly MeshCluster[])[]): Promise<void> {
    const { steps, signal } = this.#options;
    const links = await waitForMesh(groups, { signal, progress: (ok, all) => steps.note(`${ok}/${all}`) });
    this.#print(linkTable(links));
    const failed = links.filter(({ error }) => error !== undefined).length;
    if (failed > 0) throw new FailedCheck(`${failed} of ${links.length} links are not as expected`);
    this.proven += links.length;
  }

  async keepsEntries(dead: MeshCluster, others: readonly MeshCluster[]): Promise<void> {
    const found = others.map(async (cluster) =>
      (await cluster.links()).map((link): CheckedLink => ({ ...link, from: cluster.name })),
    );
    const links = (await Promise.all(found)).flat();
    this.#print(linkTable(links));
    const failed = links.filter(({ error }) => error !== undefined);
    const kept = failed.filter(({ cluster, endpoint }) => cluster === dead.name && endpoint !== undefined);
    if (kept.length < others.length) throw new FailedCheck(`${dead.name} has lost an entry`);
    if (failed.length > kept.length) throw new FailedCheck("a link between the other clusters has failed");
    this.proven += links.length - failed.length;
  }

  /** Shows the status once the condition holds for all other clusters in it. */
  async status(cluster: MeshCluster, condition: (peer: PeerStatus) => boolean): Promise<void> {
    const holds = async () => {
      const { "status.json": text } = await cluster.read("configmaps", "meshmesh-status");
      const peers: PeerStatus[] = text === undefined ? [] : JSON.parse(text).clusters;
      return peers.length > 0 && peers.every(condition);
    };
    const { signal } = this.#options;
    const held = await pollUntil(holds, { timeoutMs: DETECTION_TIMEOUT_MS, intervalMs: 500, signal });
    await this.kgctl(cluster, "status");
    if (!held) throw new FailedCheck(`the status of ${cluster.name} is not as expected`);
  }

  async kgctl(cluster: MeshCluster, ...args: string[]): Promise<void> {
    const command = `kgctl meshmesh ${args.join(" ")}`;
    this.#options.steps.begin(`${cluster.name}$ ${command}`);
    const { status, stdout, stderr } = await cluster.kgctl(args);
    this.#print(`${stdout}${stderr}`.trimEnd());
    if (status !== 0) throw new FailedCheck(`${command} exited with status ${status}`);
  }

  #print(text: string): void {
    const { steps, signal, print } = this.#options;
    signal.throwIfAborted();
    steps.end();
    print(`\n${text}\n`);
  }
}

function running({ clusters }: MeshLab): MeshCluster[] {
  return clusters.filter(({ host }) => host.alive);
}

function supervise(lab: Lab, options: DemoOptions, { mesh }: Result): Promise<string | undefined> {
  return restartFailed(lab, options, async (signal) => {
    for (;;) {
      await sleep(RESTART_DELAY_MS, undefined, { signal });
      for (const cluster of running(mesh)) {
        await restartExited(cluster, options.print, signal).catch((error: unknown) => {
          if (!signal.aborted) options.print(`cannot restart ${cluster.name}: ${errorMessage(error)}`);
        });
      }
    }
  });
}

async function restartExited(cluster: MeshCluster, print: DemoOptions["print"], signal: AbortSignal) {
  const { api, etcd } = cluster;
  const parts = [
    ["the API server", api.apiServer.running && api.etcd.running, () => api.start(signal)],
    ["Cilium's etcd", etcd.process.running, () => etcd.restart()],
    ["kg meshmesh", cluster.process?.running, () => cluster.start()],
  ] as const;
  for (const [name, running, start] of parts) {
    if (running) continue;
    print(`${name} in ${cluster.name} exited; restarting it`);
    await start();
  }
}
