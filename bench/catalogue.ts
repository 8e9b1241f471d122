import { reconcile, start, userspace } from "./agent/costs.ts";
import { overhead, rest } from "./agent/rest.ts";
import { leaderSwitch } from "./agent/switch/leader-switch.ts";
import { apiLoad } from "./api-load/api-load.ts";
import { connectivity, realCluster } from "./cluster.ts";
import { controller } from "./clustermesh/controller.ts";
import { joinedFailover } from "./clustermesh/failover.ts";
import { joined } from "./clustermesh/joined.ts";
import { peerWrites } from "./clustermesh/peer-writes.ts";
import { serviceLatency } from "./clustermesh/services/latency.ts";
import { serviceScale } from "./clustermesh/services/scale.ts";
import { dashboard } from "./dashboard/dashboard.ts";
import type { Benchmark } from "./harness.ts";
import { image } from "./image/image.ts";
import { doctor } from "./kgctl/doctor.ts";
import { help } from "./kgctl/help.ts";
import { manifests } from "./manifests.ts";
import { apiRestart } from "./mesh/api-restart.ts";
import { convergence } from "./mesh/convergence.ts";
import { clustersDemo, demo } from "./mesh/demos.ts";
import { disruptions } from "./mesh/disruptions.ts";
import { failover } from "./mesh/failover/failover.ts";
import { relays } from "./mesh/relays/relays.ts";
import { repairs } from "./mesh/repairs.ts";
import { processes } from "./meshmesh/processes.ts";
import { simulation } from "./meshmesh/simulation.ts";
import { access } from "./traffic/access/access.ts";
import { inLocation } from "./traffic/in-location/in-location.ts";
import { smallPaths } from "./traffic/small-paths.ts";
import { traffic } from "./traffic/traffic.ts";

const AGENT: readonly Benchmark[] = [reconcile, rest];

const FAILOVER: readonly Benchmark[] = [failover, joinedFailover];

/** These depend on the build of wireguard-go more than on the agent. */
const TUNNELS: readonly Benchmark[] = [userspace, traffic, smallPaths];

const NETWORK: readonly Benchmark[] = [
  start,
  convergence,
  disruptions,
  repairs,
  apiRestart,
  realCluster,
  peerWrites,
  demo,
  clustersDemo,
  help,
  doctor,
  manifests,
];

const SERVICES: readonly Benchmark[] = [serviceLatency, serviceScale];

const MESHMESH: readonly Benchmark[] = [simulation, processes];

/** The groups that are recorded separately, because a complete run takes most of an hour. */
export const RECORDINGS = [
  { group: "agent", file: "bench/agent/results.json", benchmarks: AGENT },
  { group: "overhead", file: "bench/agent/overhead/results.json", benchmarks: [overhead] },
  { group: "api-load", file: "bench/api-load/results.json", benchmarks: [apiLoad] },
  { group: "switch", file: "bench/agent/switch/results.json", benchmarks: [leaderSwitch] },
  { group: "failover", file: "bench/mesh/failover/results.json", benchmarks: [failover] },
  { group: "joined-failover", file: "bench/clustermesh/failover/results.json", benchmarks: [joinedFailover] },
  { group: "relays", file: "bench/mesh/relays/results.json", benchmarks: [relays] },
  { group: "tunnels", file: "bench/traffic/results.json", benchmarks: TUNNELS },
  { group: "in-location", file: "bench/traffic/in-location/results.json", benchmarks: [inLocation] },
  { group: "access", file: "bench/traffic/access/results.json", benchmarks: [access] },
  { group: "network", file: "bench/results.json", benchmarks: NETWORK },
  { group: "joined", file: "bench/clustermesh/joined/results.json", benchmarks: [joined] },
  { group: "image", file: "bench/image/results.json", benchmarks: [image] },
  { group: "connectivity", file: "bench/kgctl/results.json", benchmarks: [connectivity] },
  { group: "controller", file: "bench/clustermesh/results.json", benchmarks: [controller] },
  { group: "services", file: "bench/clustermesh/services/results.json", benchmarks: SERVICES },
  { group: "meshmesh", file: "bench/meshmesh/results.json", benchmarks: MESHMESH },
  { group: "dashboard", file: "bench/dashboard/results.json", benchmarks: [dashboard] },
] as const;

/** In the order of the page. */
export const BENCHMARKS = RECORDINGS.flatMap(({ benchmarks }) => benchmarks);

export const GROUPS: Readonly<Record<string, readonly Benchmark[]>> = {
  all: BENCHMARKS,
  default: [reconcile, rest, start, userspace, traffic],
  mesh: [reconcile, convergence, disruptions, demo],
  holds: [reconcile, rest, traffic, repairs, apiRestart],
  clustermesh: [joined, controller, peerWrites, clustersDemo],
  cluster: [realCluster],
  tools: [help, doctor, manifests],
  agent: AGENT,
  gateways: FAILOVER,
  tunnels: TUNNELS,
  network: [...TUNNELS, ...NETWORK, joined, image],
  services: SERVICES,
  meshmesh: MESHMESH,
};
