import { runClusterMesh } from "../../clustermesh/index.ts";
import { defineCommand, VERSION } from "../framework/command.ts";
import { booleanFlag } from "../framework/flag-types.ts";
import type { Flag } from "../framework/flags.ts";
import { AGENT_FLAGS, ENDPOINT_FLAGS } from "./flags.ts";

/** Flags of the kilo-clustermesh-operator that have no effect here. Its manifests must keep working. */
const IGNORED = new Map<string, Flag<string>>([
  ...["webhook-cert-path", "webhook-cert-name", "webhook-cert-key"].map((name) => ignored(name, "TEXT")),
  ...["metrics-cert-path", "metrics-cert-name", "metrics-cert-key"].map((name) => ignored(name, "TEXT")),
  ...["zap-encoder", "zap-log-level", "zap-stacktrace-level", "zap-time-encoding"].map((name) =>
    ignored(name, "TEXT"),
  ),
  ...["enable-http2", "zap-devel"].map((name) => ignored(name)),
]);

export const clustermesh = defineCommand({
  name: "clustermesh",
  summary: "Run the controller that joins clusters according to ClusterMesh objects",
  usage: "[FLAGS]",
  description:
    "Runs in the cluster that holds the ClusterMesh objects, with one or more replicas, and maintains Peers in every member cluster. Accepts the flags of the kilo-clustermesh-operator; its certificate, HTTP/2 and zap flags are ignored with a warning.",
  // The defaults are those of the operator's chart.
  flags: {
    kubeconfig: AGENT_FLAGS.kubeconfig,
    master: AGENT_FLAGS.master,
    leaderElect: booleanFlag({
      name: "leader-elect",
      default: true,
      help: "Write only while holding the Lease in $POD_NAMESPACE",
    }),
    ...ENDPOINT_FLAGS,
    acceptNamespace: AGENT_FLAGS.acceptNamespace,
    logLevel: AGENT_FLAGS.logLevel,
    metricsSecure: booleanFlag({
      name: "metrics-secure",
      default: false,
      help: "Disable metrics, because they cannot be served over HTTPS",
    }),
    ...Object.fromEntries(IGNORED),
  },
  run(values, io, given) {
    if (values.metricsSecure)
      io.printError(
        "kg: --metrics-secure disables metrics, because only plain HTTP is supported; omit it to serve them",
      );
    for (const name of given) if (IGNORED.has(name)) io.printError(`kg: --${name} is ignored`);
    const options = {
      ...values,
      namespace: process.env.POD_NAMESPACE || undefined,
      metricsAddress: values.metricsAddress || undefined,
      healthAddress: values.healthAddress || undefined,
    };
    return runClusterMesh(options, VERSION);
  },
});

function ignored(name: string, value?: string): [string, Flag<string>] {
  return [name, { name, value, help: "", hidden: true, default: "", parse: (text) => text }];
}
