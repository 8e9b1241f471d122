/** kube-apiserver and etcd, as processes on the control plane's host. */
import { dirname, join } from "node:path";
import { PEER_CRD } from "../../../api/index.ts";
import type { LabHost } from "../../hosts/host.ts";
import { startRelays } from "../../network/relay/launch.ts";
import type { Folder } from "../../state-folder.ts";
import type { ApiAdmin, ApiServer } from "../api-server.ts";
import { AGENTS, KG_PERMISSIONS } from "../kg-permissions.ts";
import { untilServed } from "../until-served.ts";
import { type ClientSubject, findPrograms, startKubernetes } from "./index.ts";

export interface RealOptions {
  readonly host: LabHost;
  readonly address: string;
  readonly port: number;
  readonly clients: readonly ClientSubject[];
  readonly state: Folder;
  /** The built `lab` program; scripts/ lies beside its folder. */
  readonly program: string;
  readonly signal: AbortSignal | undefined;
}

/** Etcd's usual ports (IANA). */
const ETCD_PORTS = { etcd: 2379, etcdPeer: 2380 };

/** Of the API server that agents do not know. */
const OTHER_PORT = 6444;

/**
 * Starts both and waits until they serve Peers, and what `kg` may do is said.
 * @throws LabError `missing` when they were not built, `process` with their last words
 */
export async function startReal(options: RealOptions): Promise<ApiServer> {
  const { host, address, port, state, program, signal } = options;
  const find = await findPrograms(join(dirname(program), "../scripts/kubernetes.sh"));
  const ports = [port, OTHER_PORT, ETCD_PORTS.etcd];
  const socketOf = await startRelays({ host, address, ports, state, program, signal });
  const cluster = await startKubernetes({
    programs: { apiServer: find("kube-apiserver").path, etcd: find("etcd").path },
    folder: state.folder("kubernetes"),
    address,
    ports: { api: port, ...ETCD_PORTS },
    clients: options.clients,
    flags: auditFlags(state),
    start: (name, command) => host.startDaemon(name, command),
    reach: (each) => ({ path: socketOf(each) }),
    signal,
  });
  await prepare(cluster, signal);
  return {
    ca: cluster.ca,
    clients: cluster.clients,
    socketPath: socketOf(port),
    lost: cluster.etcd.ended,
    get down() {
      return cluster.apiServer.ended;
    },
    send: (...request) => cluster.send(...request),
    expect: (...request) => cluster.expect(...request),
    kill: () => cluster.kill(),
    start: (ended) => cluster.start(ended),
    freeze: () => cluster.freeze(),
    startAnother: (ended) => cluster.startAnother(OTHER_PORT, ended),
    compact: async () => {
      await cluster.compact();
    },
  };
}

/** What agents ask for, and whether they may: `audit.log` in the lab's folder, an event a line (audit.k8s.io/v1). */
function auditFlags(state: Folder): string[] {
  const policy = {
    apiVersion: "audit.k8s.io/v1",
    kind: "Policy",
    omitStages: ["RequestReceived"],
    rules: [{ level: "Metadata", userGroups: [AGENTS] }, { level: "None" }],
  };
  const file = state.write("audit-policy.json", JSON.stringify(policy));
  return [`--audit-policy-file=${file}`, `--audit-log-path=${join(state.path, "audit.log")}`];
}

/** Makes the Peer CRD and the permissions of `kg`, as an installation does. */
async function prepare(api: ApiAdmin, signal: AbortSignal | undefined): Promise<void> {
  await api.expect("POST", "/apis/apiextensions.k8s.io/v1/customresourcedefinitions", PEER_CRD);
  for (const { path, object } of KG_PERMISSIONS) await api.expect("POST", path, object);
  await untilServed(api, "/api/v1/namespaces/kube-node-lease", signal);
  await untilServed(api, "/apis/kilo.squat.ai/v1alpha1/peers", signal);
}
