/** The mesh of the dashboard's tests and of the README's screenshot. */
import assert from "node:assert/strict";
import { kubeconfigText } from "../../../src/lab/control-plane/control-plane.ts";
import { HUB_USER } from "../../../src/lab/control-plane/rbac.ts";
import {
  connectPeers,
  crossPairs,
  DEMO,
  DEMO_KG_FLAGS,
  type Lab,
  type Scenario,
  waitUntilSettled,
} from "../../../src/lab/index.ts";
import { type Relay, startRelay } from "../../../src/lab/network/relay/relay.ts";
import type { HostSpec } from "../../../src/lab/scenario/scenario.ts";
import { startMesh } from "../kgctl/support.ts";
import { NO_FAILBACK } from "../mesh/failover/support.ts";

/** A second standby, so that the forecast has a choice. */
const NORTH_3: HostSpec = {
  name: "north-3",
  public: "203.0.113.13",
  role: { kind: "node", podCIDR: "10.244.6.0/24" },
};

const inCluster = (hosts: readonly HostSpec[] = []) => hosts.map((host) => ({ ...host, cluster: "lab" }));

/** Only a named cluster has a spare user, whose requests the API server counts separately. */
const SCENARIO: Scenario = {
  name: "dashboard",
  clusters: [{ name: "lab", kg: [] }],
  places: DEMO.places?.map((site) => ({
    ...site,
    hosts: inCluster(site.name === "north" ? [...site.hosts, NORTH_3] : site.hosts),
  })),
  hosts: inCluster(DEMO.hosts),
};

export const KGCTL_USER = HUB_USER.name;

export interface DashboardLab {
  readonly lab: Lab;
  /** For `KGCTL_USER`. */
  readonly kubeconfig: string;
  /** Closes that kubeconfig's connections, and refuses new ones until the result is called. */
  disconnectApiServer(): Promise<() => Promise<void>>;
}

/** Resolves when all pods and the laptop reach each other, and the standbys are ready. */
export async function startDashboardLab(): Promise<DashboardLab> {
  const { lab, pods } = await startMesh(SCENARIO, [...DEMO_KG_FLAGS, NO_FAILBACK], { api: "embedded" });
  try {
    const paths = crossPairs(await connectPeers(lab, DEMO_KG_FLAGS), pods);
    await waitUntilSettled(lab.nodes, { paths });

    const { socketPath, ca, clients } = lab.controlPlane.api;
    const listen = (port: number) => startRelay({ host: "127.0.0.1", port }, { path: socketPath });
    let relay: Relay = await listen(0);
    lab.onStop(() => relay.close());
    const text = kubeconfigText(`https://127.0.0.1:${relay.port}`, ca, clients[KGCTL_USER] ?? assert.fail());
    return {
      lab,
      kubeconfig: lab.state.write("dashboard.kubeconfig", text),
      async disconnectApiServer() {
        await relay.close();
        return async () => {
          relay = await listen(relay.port);
        };
      },
    };
  } catch (error) {
    await lab.stop();
    throw error;
  }
}
