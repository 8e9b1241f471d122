/** `kgctl connectivity test`. */
import { type TestCluster, testConnectivity } from "../../../connectivity/index.ts";
import { defineAction } from "../../framework/command.ts";
import { EXIT } from "../../framework/errors.ts";
import { durationFlag, OUTPUT_FLAG, optionalFlag, repeatedFlag } from "../../framework/flag-types.ts";
import { type FlagValues, flagError } from "../../framework/flags.ts";
import { palette, withProgress } from "../../output/terminal.ts";
import { jsonLines } from "../../output/text.ts";
import { withInstallation } from "../clients.ts";
import { withInterrupt } from "../interrupt.ts";
import { MESH_FLAGS, meshSelection } from "../mesh-flags.ts";
import { connectivityText } from "./text.ts";

const FLAGS = {
  output: OUTPUT_FLAG,
  nodes: repeatedFlag({
    name: "node",
    value: "NAME",
    help: "Node to test; once for each. Defaults to all of up to 8 nodes, and otherwise to two of each location",
  }),
  image: optionalFlag({
    name: "image",
    value: "IMAGE",
    help: "Image of the pods; defaults to that of the agents",
  }),
  testNamespace: optionalFlag({
    name: "test-namespace",
    value: "NAMESPACE",
    help: "Existing namespace for the pods; by default the test creates and deletes one",
  }),
  timeout: durationFlag({ name: "timeout", default: "2m", help: "How long the pods may take to start" }),
  ...MESH_FLAGS,
  context: repeatedFlag({
    name: "context",
    value: "CONTEXT",
    help: "Context to use; defaults to the current one. Repeat it to test between joined clusters",
  }),
} as const;

export const test = defineAction({
  usage: "[FLAGS]",
  description:
    "Starts short-lived unprivileged pods, and checks TCP and UDP between them, their source addresses, large transfers, nodes, ClusterIPs, NodePorts, DNS and the API server. It deletes them afterwards, also after Ctrl-C. Exit codes: 0 if no check failed; 1 if one did, or if the test could not run; 2 for invalid flags.",
  flags: FLAGS,
  async run(values, io) {
    const repeated = values.context.find((each, index) => values.context.indexOf(each) !== index);
    if (repeated !== undefined) throw flagError(FLAGS.context, `${repeated} is given twice`);
    const leftovers: string[] = [];
    const run = (clusters: readonly TestCluster[], signal: AbortSignal) =>
      withProgress(io, "Reading the cluster", (showProgress) =>
        testConnectivity(clusters, {
          selection: meshSelection({ ...values, context: undefined }),
          nodes: values.nodes,
          image: values.image,
          namespace: values.testNamespace,
          timeoutMs: values.timeout,
          signal,
          showProgress,
          onLeftover: (message) => leftovers.push(`kgctl: warning: ${message}`),
        }),
      );
    const report = await withClusters(values, [], (clusters) =>
      withInterrupt("finish the test", (signal) => run(clusters, signal)),
    ).finally(() => leftovers.length > 0 && io.printError(leftovers));
    io.print(values.output === "json" ? jsonLines(report) : connectivityText(report, palette(io)));
    return report.result === "passed" ? EXIT.ok : EXIT.failed;
  },
});

function withClusters<T>(
  values: FlagValues<typeof FLAGS>,
  connected: readonly TestCluster[],
  action: (clusters: readonly TestCluster[]) => Promise<T>,
): Promise<T> {
  if (connected.length >= Math.max(1, values.context.length)) return action(connected);
  const context = values.context[connected.length];
  return withInstallation({ ...values, context }, (client) =>
    withClusters(values, [...connected, { name: context ?? "", client }], action),
  );
}
