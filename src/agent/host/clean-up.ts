/**
 * `kg clean-up` removes everything that the agent or Kilo created on this host, and the Node's annotations. It
 * keeps the private key, which is the node's identity.
 */
import { dirname, join } from "node:path";
import { projectNode, projectPeer } from "../../api/index.ts";
import { createKubeClient, isNotFound, loadAgentConfig, NODES, PEERS } from "../../kube/index.ts";
import {
  createCniFile,
  createDeviceDriver,
  createFirewallDriver,
  createHost,
  createIptables,
  type HostDriver,
  LinkRoles,
  type PodBridge,
  readKey,
  removePodBridge,
} from "../../linux/index.ts";
import {
  type KiloEvidence,
  type KiloState,
  limitedPeers,
  NO_CHANGES,
  OWN_ANNOTATIONS,
} from "../../mesh/index.ts";
import { errorMessage, sleep, stopSignal, systemClock, withTimeout } from "../../runtime/index.ts";
import { healthPage, serveHttp } from "../../telemetry/index.ts";
import { patchAnnotations } from "../cluster/kubernetes.ts";
import { removeClaims } from "../failover/claim-store.ts";
import type { AgentOptions } from "../options.ts";
import { removeBlockList } from "./block-list.ts";
import { describeUncertain, KiloLeftovers } from "./kilo-leftovers.ts";
import { HostError, isLinkLocked, requireRoot } from "./preconditions.ts";

/** The API server may be reachable only through the mesh that is being removed. */
const API_TIMEOUT_MS = 10_000;

/** The usual obstacles, an API server outage or an agent that is still stopping, last seconds. */
const RETRY_MS = 5_000;

const NOT_CLEAN = "not clean: see what was kept above";

interface CleanUpOptions extends AgentOptions {
  /** Remove only what would be in the way of Kilo's agent, which is about to take over. */
  readonly forKilo?: boolean | undefined;
}

/** Prints one line, given without the newline. */
type Print = (line: string) => void;

/**
 * Prints what it removed and what it kept. Returns the exit code: 0 if everything is gone, otherwise 1.
 * @throws HostError if not root or if an agent is still running; MissingToolError, AddonError
 */
export async function cleanUp(options: CleanUpOptions, print: Print, isListening = false): Promise<number> {
  requireRoot("clean up");
  if (await isLinkLocked(options.interface)) {
    throw new HostError(
      `cannot clean up: kg still manages ${options.interface} on this host and would restore everything; stop it first`,
    );
  }
  const { host, close } = await connectHost(options);
  try {
    if (options.forKilo) {
      // Without the firewall, the device would give limited Peers full access.
      if (!(await attempt(() => removeLimitedPeers(host), print))) return 1;
      const isClean = ![
        await cleanHost(host, print),
        await cleanForwardRules(print),
        await attempt(() => removeBlockList(options.stateFolder), print),
        await attempt(() => removeClaims(options.stateFolder), print),
      ].includes(false);
      print(isClean ? "ready for Kilo's agent" : NOT_CLEAN);
      return isClean ? 0 : 1;
    }
    const objects = () => listObjects(options);
    const kilo = new KiloLeftovers(options, { host, iptables: createIptables(), objects, isListening });
    // Before anything is removed, because the annotations and the device help to recognise Kilo's routes.
    const leftovers = await kilo.find();
    const results = [
      leftovers === undefined || (await attempt(() => kilo.adopt(leftovers), print)),
      // The Node comes first: other nodes should stop sending, and the route to the API server may disappear.
      await cleanNode(options, print),
      await cleanHost(host, print),
      await cleanForwardRules(print),
      leftovers === undefined || (await releaseKilo(kilo, leftovers, print)),
      await attempt(() => kilo.adoptCniFile(), print),
      await cleanCni(options, print),
      await attempt(() => removeBlockList(options.stateFolder), print),
      await attempt(() => removeClaims(options.stateFolder), print),
    ];
    const isClean = !results.includes(false);
    const isCertain = !leftovers?.uncertain.length;
    if (!isClean) print(NOT_CLEAN);
    else
      print(isCertain ? "clean; the private key is kept" : "done, but check the routes that were kept above");
    return isClean ? 0 : 1;
  } finally {
    close();
  }
}

/**
 * `kg clean-up --wait`, which a DaemonSet runs in place of the agent. It retries until the host is clean,
 * then reports ready on `/readyz` and waits for SIGTERM or SIGINT. Returns the exit code, as `cleanUp` does.
 * @throws HostError if not root; ListenError
 */
export async function cleanUpAndWait(options: CleanUpOptions, print: Print): Promise<number> {
  requireRoot("clean up");
  const stop = new AbortController();
  const stopped = stopSignal().then(() => stop.abort());
  let isClean = false;
  const http = await serveHttp({
    listen: options.listen,
    name: "kilomesh clean-up",
    pages: {
      "/livez": () => healthPage(),
      "/readyz": () => healthPage(isClean ? [] : ["clean-up: not done"]),
    },
  });
  try {
    while (!stop.signal.aborted && !isClean) {
      try {
        isClean = (await cleanUp(options, print, true)) === 0;
      } catch (error) {
        print(errorMessage(error));
      }
      if (!isClean) await sleep(systemClock, RETRY_MS, stop.signal).catch(() => {});
    }
    // The listening server keeps the process alive.
    await stopped;
    return isClean ? 0 : 1;
  } finally {
    await http.close();
  }
}

async function cleanNode(options: AgentOptions, print: Print): Promise<boolean> {
  const { hostname } = options;
  try {
    const client = createKubeClient({ config: loadAgentConfig(options, print), userAgent: "kg" });
    const removals = Object.fromEntries(OWN_ANNOTATIONS.map((name) => [name, null]));
    await withTimeout({ clock: systemClock, milliseconds: API_TIMEOUT_MS }, (signal) =>
      patchAnnotations(client, hostname, removals, signal),
    ).finally(() => client.close());
    print(`removed annotations of Node ${hostname}`);
    return true;
  } catch (error) {
    if (isNotFound(error)) {
      print(
        `there is no Node ${hostname}, so no annotations were removed; set --hostname if it has another name`,
      );
      return true;
    }
    print(
      `kept annotations of Node ${hostname}: ${errorMessage(error)}; remove them with kubectl, or run clean-up again`,
    );
    return false;
  }
}

async function connectHost(options: CleanUpOptions) {
  const links = new LinkRoles({ mesh: options.interface });
  const key = await readKey(join(options.stateFolder, "key")).catch(() => undefined);
  const device = await createDeviceDriver({
    name: options.interface,
    mode: options.wireguard,
    create: options.createInterface,
    isOwnKey: (other) => other.equals(key?.clamped()),
    mustBeCreatable: false,
  });
  const firewall = createFirewallDriver({ links });
  // Kilo continues with the device's sessions, so that no handshake is needed.
  if (options.forKilo) device.remove = async () => [];
  const host = createHost({ links, device, firewall });
  const close = () => {
    host.close();
    firewall.close();
    device.close();
  };
  return { host, close };
}

async function removeLimitedPeers(host: HostDriver): Promise<void> {
  const peers = limitedPeers(await host.read()).map((publicKey) => ({ kind: "remove", publicKey }) as const);
  if (peers.length === 0) return;
  const [failure] = await host.apply({ ...NO_CHANGES, device: { peers } }, new AbortController().signal);
  if (failure !== undefined) throw new HostError(failure.message);
}

async function cleanHost(host: HostDriver, print: Print): Promise<boolean> {
  const { removed, failures } = await host.removeEverything();
  for (const line of removed) print(`removed ${line}`);
  for (const { message } of failures) print(`kept: ${message}`);
  return failures.length === 0;
}

/** Undefined if the API server cannot be reached. `cleanNode` then reports the reason. */
async function listObjects(options: AgentOptions): Promise<KiloEvidence["objects"]> {
  try {
    const client = createKubeClient({ config: loadAgentConfig(options, () => {}), userAgent: "kg" });
    return await withTimeout({ clock: systemClock, milliseconds: API_TIMEOUT_MS }, async (signal) => ({
      nodes: (await client.list(NODES, { signal })).items.map(projectNode(options.mesh.topologyLabel)),
      // The CRD may have been deleted already.
      peers: await client.list(PEERS, { signal }).then(
        ({ items }) => items.map(projectPeer),
        () => [],
      ),
    })).finally(() => client.close());
  } catch {
    return undefined;
  }
}

/** A route that only resembles Kilo's is not a failure: it may be an administrator's, and would stay forever. */
async function releaseKilo(kilo: KiloLeftovers, state: KiloState, print: Print): Promise<boolean> {
  const { done, kept } = await kilo.release(state, false);
  for (const line of done) print(line);
  for (const line of [...kept, ...describeUncertain(state)]) print(`kept ${line}`);
  return kept.length === 0;
}

async function attempt(step: () => Promise<unknown>, print: Print): Promise<boolean> {
  try {
    await step();
    return true;
  } catch (error) {
    print(`kept: ${errorMessage(error)}`);
    return false;
  }
}

async function cleanForwardRules(print: Print): Promise<boolean> {
  const { removed, failures } = await createIptables().removeOwnRules();
  for (const line of removed) print(`removed ${line}`);
  for (const { message } of failures) print(`kept: ${message}`);
  return failures.length === 0;
}

async function cleanCni({ mesh, cniPath: path, stateFolder }: AgentOptions, print: Print): Promise<boolean> {
  if (!mesh.cni) return true;
  try {
    const file = await createCniFile({ path, stateFolder }).remove();
    if (file === "removed") print(`removed CNI file ${path}`);
    if (file === "kept") print(`kept CNI file ${path}: another program wrote or changed it`);
    const bridge = await removePodBridge(dirname(path));
    if (bridge !== undefined) print(describeBridge(bridge));
    return true;
  } catch (error) {
    print(`kept: ${errorMessage(error)}`);
    return false;
  }
}

/** Keeping the bridge is not a failure: running pods need it, and it is harmless. */
function describeBridge({ name, pods }: PodBridge): string {
  if (pods === 0) return `removed bridge ${name}`;
  return `kept bridge ${name} until the next reboot: ${pods === 1 ? "1 pod is" : `${pods} pods are`} attached`;
}
