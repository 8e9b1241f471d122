/** A connection on Linux from start to end: creates the link and the Peer, runs the tunnel, and cleans up. */

import { readMesh, watchMesh } from "../inspection/index.ts";
import type { KubeClient } from "../kube/index.ts";
import {
  systemClock as clock,
  errorMessage,
  InputError,
  type Resources,
  unlessAborted,
  withTimeout,
} from "../runtime/index.ts";
import { GatewayAnnotation } from "./gateways.ts";
import { choosePort, claimLink } from "./host.ts";
import { registerPeer } from "./peers/register.ts";
import { useClusterDns } from "./resolved.ts";
import { RUNS_FOLDER, Run } from "./runs.ts";
import { apiServerOf, existingPeer, peerRequest, readExtras, type Session } from "./session.ts";
import { Tunnel } from "./tunnel.ts";

/** The same limit as in Kilo. */
const DELETE_TIMEOUT_MS = 10_000;

/** A watch fails again with every retry. */
const OUTAGE_WARNING_MS = 5 * 60_000;

/** Runs until the signal aborts. Resolves to whether everything was cleaned up; failures are reported. */
export async function runConnection(
  session: Session,
  client: KubeClient,
  signal: AbortSignal,
): Promise<boolean> {
  const undo: Resources = [];
  let isClean = true;
  try {
    await start(session, client, undo, signal);
    await unlessAborted(new Promise(() => {}), signal);
  } catch (error) {
    if (!signal.aborted) throw error;
  } finally {
    for (const step of undo.reverse()) {
      try {
        await step();
      } catch (error) {
        session.report("error", errorMessage(error));
        isClean = false;
      }
    }
  }
  return isClean;
}

/** Whatever can fail on this machine comes before the Peer is created. */
async function start(
  session: Session,
  client: KubeClient,
  undo: Resources,
  signal: AbortSignal,
): Promise<void> {
  const { name, publicKey, options, report } = session;
  const claimed = await claimLink(options.interface, !options.cleanUp, report);
  const { link } = claimed;
  undo.push(claimed.release);
  const record = {
    server: client.config.server,
    peer: name,
    interface: link.name,
    publicKey,
    isKept: !options.cleanUp,
    hasKeyFile: session.hasKeyFile,
  };
  const ownRun = new Run(record, { client, folder: RUNS_FOLDER, report });
  undo.push(() => ownRun.close());
  await ownRun.deleteLeftovers(signal);
  const mesh = await unlessAborted(readMesh(client, session.selection), signal);
  const isNew = existingPeer(session, mesh) === undefined;
  const extras = await unlessAborted(readExtras(session, client, mesh), signal);
  const { dns, dnsPrefixes } = extras;
  const request = isNew ? await unlessAborted(peerRequest(session, client, mesh, extras), signal) : undefined;
  const configureLink = async () => dns && useClusterDns(link.name, dns);

  // `--clean-up=false` keeps a tunnel, but not the remains of a failed start.
  let isKept = false;
  await ownRun.record();
  undo.push(async () => {
    if (isKept)
      report("info", `kept ${link.name} and Peer ${name}; the tunnel no longer follows the cluster`);
    // A kept Peer whose key is in a file can be used again, so no later run may delete it.
    if (!isNew || (isKept && session.hasKeyFile)) await ownRun.forget();
    else if (!isKept) await deletePeer(session, ownRun);
  });
  await claimed.create(signal);
  undo.push(async () => {
    if (isKept) return;
    await link.remove();
    report("info", `removed ${link.name} and its routes`);
  });
  await configureLink();
  const listenPort = await choosePort(link.name, options.port);
  if (request === undefined) report("info", `using the existing Peer ${name}`);
  else {
    const { addresses } = await registerPeer(
      client,
      { ...request, annotations: ownRun.annotations },
      { signal },
    );
    report("info", `created Peer ${name} with address ${addresses.map(({ text }) => text).join(", ")}`);
  }

  const gateways = new GatewayAnnotation({ client, clock, peer: name, report });
  // A static file for the same Peer expects the elected nodes. A kept tunnel still uses the named ones.
  undo.push(() => (isNew || isKept ? undefined : gateways.withdraw()));
  const tunnel = new Tunnel({
    ...session,
    peer: name,
    extraPrefixes: options.allowedIPs,
    dnsPrefixes,
    configureLink,
    listenPort,
    mtu: options.mtu,
    resyncMs: options.resyncPeriod,
    link,
    gateways,
    apiServer: apiServerOf(client),
    onAddressesLost: (addresses) => client.closeConnectionsFrom(addresses),
    clock,
  });
  undo.push(() => tunnel.stop());
  await tunnel.start();
  const following = followMesh(session, client, tunnel);
  // Not awaited, because the watch may still be starting.
  undo.push(() => void following.then((stop) => stop()).catch(() => {}));
  await unlessAborted(following, signal);
  isKept = !options.cleanUp;
  const kind = link.device.kind === "kernel" ? "kernel WireGuard" : "wireguard-go";
  report("info", `connecting through ${link.name} (${kind}); press Ctrl-C to stop`);
}

function followMesh({ selection, report }: Session, client: KubeClient, tunnel: Tunnel) {
  let warnedAt = Number.NEGATIVE_INFINITY;
  return watchMesh(client, selection, {
    onSnapshot: ({ input }) => tunnel.update(input),
    onError(error) {
      const isDue = clock.elapsed() - warnedAt > OUTAGE_WARNING_MS;
      if (isDue) warnedAt = clock.elapsed();
      report(isDue ? "warn" : "debug", `${errorMessage(error)}; keeping the tunnel as it is, and retrying`);
    },
  });
}

async function deletePeer({ name, report }: Session, ownRun: Run): Promise<void> {
  try {
    const limit = { clock, milliseconds: DELETE_TIMEOUT_MS };
    if (await withTimeout(limit, (signal) => ownRun.deletePeer(signal)))
      report("info", `deleted Peer ${name}`);
  } catch (error) {
    throw new InputError(
      `Peer ${name} remains: ${errorMessage(error)}; the next kgctl connect deletes it, or run: kgctl peer remove ${name}`,
    );
  }
}
