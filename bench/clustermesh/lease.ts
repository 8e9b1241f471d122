/** Measures how soon a standby replica of the controller takes over. */
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { LEASE } from "../../src/clustermesh/index.ts";
import { HUB_USER } from "../../src/lab/control-plane/rbac.ts";
import { HUB } from "../../test/integration/clustermesh/start-joined.ts";
import type { JoinedMesh } from "./joined-mesh.ts";

const NAMESPACE = "clustermesh";
const PATH = `/apis/coordination.k8s.io/v1/namespaces/${NAMESPACE}/leases/${LEASE}`;

/** A new replica has to observe the Lease first. */
const SETTLE_MS = 5_000;

const TIMEOUT_MS = 60_000;

export interface Takeovers {
  /** Seconds from SIGTERM until the standby holds the Lease. */
  readonly stopped: readonly number[];
  /** The same after SIGKILL. */
  readonly killed: readonly number[];
}

/** Each round starts a standby and ends the leader. One replica is left running. */
export async function takeOver(mesh: JoinedMesh, rounds: number): Promise<Takeovers> {
  const [stopped, killed]: [number[], number[]] = [[], []];
  let leading: Pick<JoinedMesh["joined"]["controller"], "stop" | "kill"> = mesh.joined.controller;
  for (let round = 0; round < 2 * rounds; round++) {
    const next = await startReplica(mesh, round);
    await sleep(SETTLE_MS);
    const holder = await holderOf(mesh);
    const begun = Date.now();
    const ended = round % 2 === 0 ? leading.stop() : leading.kill();
    while ([holder, "", undefined].includes(await holderOf(mesh))) {
      if (Date.now() - begun > TIMEOUT_MS) throw new Error("no replica acquired the Lease");
      await sleep(50);
    }
    (round % 2 === 0 ? stopped : killed).push((Date.now() - begun) / 1000);
    await ended;
    leading = next;
  }
  return { stopped, killed };
}

async function startReplica(mesh: JoinedMesh, number: number) {
  const hub = mesh.lab.cluster(HUB);
  const host = hub.controlPlaneHost;
  if (host === undefined) throw new Error("the hub has no API server");
  const kubeconfig = mesh.lab.state.write("replica.conf", hub.controlPlane.kubeconfigOf(HUB_USER.name));
  const ports = ["--metrics-bind-address=0", "--health-probe-bind-address=0"];
  const command = [join(process.cwd(), "bin/kg"), "clustermesh", `--kubeconfig=${kubeconfig}`, ...ports];
  return host.startDaemon(`replica-${number}`, command, { POD_NAMESPACE: NAMESPACE });
}

async function holderOf(mesh: JoinedMesh): Promise<string | undefined> {
  const lease = await mesh.lab.cluster(HUB).controlPlane.api.expect("GET", PATH);
  return (lease as { readonly spec?: { readonly holderIdentity?: string } }).spec?.holderIdentity;
}
