import { type ClusterObjects, DEFAULT_TOPOLOGY_LABEL, previewMeshes } from "../../clustermesh/index.ts";
import { nearMisses } from "../../mesh/facts/near-misses/index.ts";
import { defineCommand } from "../framework/command.ts";
import { EXIT, UsageError } from "../framework/errors.ts";
import { checkClusterNames, perClusterFlag, repeatedFlag } from "../framework/flag-types.ts";
import { checkStdinOnce, loadMeshes, loadObjects, RECURSIVE_FLAG, warningsTo } from "../manifests/index.ts";
import { meshPreviewText } from "../output/clustermesh-plan.ts";
import { problemText } from "../output/plan-problems.ts";
import { paragraphs } from "../output/text.ts";

const FLAGS = {
  files: repeatedFlag({
    name: "filename",
    short: "f",
    value: "FILE",
    help: "ClusterMesh objects as YAML or JSON: a file, a directory, or - for standard input; repeatable",
  }),
  recursive: RECURSIVE_FLAG,
  clusters: perClusterFlag(
    {
      name: "cluster",
      value: "FILE",
      help: "Output of `kubectl get nodes,peers.kilo.squat.ai -o yaml` in the named cluster; once for each cluster",
    },
    String,
  ),
};

export const clustermeshPlan = defineCommand({
  name: "clustermesh plan",
  summary: "Show the Peers that a ClusterMesh would write, without contacting a cluster",
  usage: "-f FILE [--cluster NAME=FILE]...",
  description:
    "Without --cluster, only validates the objects and their networks. Peers are compared with those in the target cluster's file: + is added, ~ changed, - removed and = unchanged. A ConfigMap clustermesh-accept in a cluster's file is applied. Conflicts with API server addresses are not detected. Exit codes: 0 on success, 1 for unusable input, 2 for invalid flags, and 3 if a mesh would write nothing because it is invalid or overlaps.",
  flags: FLAGS,
  async run({ files, recursive, clusters }, io) {
    if (files.length === 0) throw new UsageError("cannot plan: -f FILE is required (- for standard input)");
    checkStdinOnce([...files, ...clusters.values()]);
    const meshes = await loadMeshes(files, io, recursive);
    const entries = meshes.flatMap(({ spec }) => spec?.clusters ?? []);
    const names = entries.map(({ name }) => name);
    checkClusterNames(FLAGS.clusters, clusters.keys(), names);
    const known = new Map<string, ClusterObjects>();
    for (const [name, file] of clusters) known.set(name, await loadObjects([file], io, recursive));
    const warn = warningsTo(io);
    for (const { name, topologyLabel = DEFAULT_TOPOLOGY_LABEL } of entries) {
      for (const problem of nearMisses(known.get(name)?.nodes ?? [], topologyLabel))
        warn(`cluster ${name}: ${problemText(problem)}`);
    }
    const previews = previewMeshes(meshes, known);
    io.print(paragraphs(previews.map((preview) => meshPreviewText(preview, known))));
    return previews.some(({ plan }) => plan.blocked !== undefined) ? EXIT.excluded : EXIT.ok;
  },
});
