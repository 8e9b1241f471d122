import { reconcile, rest, start, userspace } from "./agent/costs.ts";
import { realCluster } from "./cluster.ts";
import { controller } from "./clustermesh/controller.ts";
import { joined } from "./clustermesh/joined.ts";
import { peerWrites } from "./clustermesh/peer-writes.ts";
import type { Benchmark } from "./harness.ts";
import { image } from "./image.ts";
import { doctor } from "./kgctl/doctor.ts";
import { help } from "./kgctl/help.ts";
import { manifests } from "./manifests.ts";
import { apiRestart } from "./mesh/api-restart.ts";
import { convergence } from "./mesh/convergence.ts";
import { clustersDemo, demo } from "./mesh/demos.ts";
import { disruptions } from "./mesh/disruptions.ts";
import { repairs } from "./mesh/repairs.ts";
import { traffic } from "./traffic/traffic.ts";

/** In the order of the page. */
export const BENCHMARKS: readonly Benchmark[] = [
  reconcile,
  rest,
  start,
  userspace,
  traffic,
  convergence,
  disruptions,
  repairs,
  apiRestart,
  realCluster,
  joined,
  controller,
  peerWrites,
  demo,
  clustersDemo,
  help,
  doctor,
  manifests,
  image,
];

export const GROUPS: Readonly<Record<string, readonly Benchmark[]>> = {
  all: BENCHMARKS,
  default: [reconcile, rest, start, userspace, traffic],
  mesh: [reconcile, convergence, disruptions, demo],
  holds: [reconcile, rest, traffic, repairs, apiRestart],
  clustermesh: [joined, controller, peerWrites, clustersDemo],
  cluster: [realCluster],
  tools: [help, doctor, manifests],
};
