/** `kgctl meshmesh status`. */

import { activePod, readStatus } from "../../../inspection/meshmesh/index.ts";
import {
  type ClusterStatus,
  endpointText,
  linkText,
  type MeshStatus,
  type Problem,
} from "../../../meshmesh/model/index.ts";
import { InputError } from "../../../runtime/index.ts";
import { defineAction } from "../../framework/command.ts";
import { EXIT } from "../../framework/errors.ts";
import { booleanFlag, OUTPUT_FLAG } from "../../framework/flag-types.ts";
import { type Palette, palette } from "../../output/terminal.ts";
import { hanging, jsonLines, paragraphs, section, table } from "../../output/text.ts";
import { FLAGS, withMeshmesh } from "./flags.ts";

export const status = defineAction({
  usage: "[FLAGS]",
  description:
    "Shows each cluster's admission, whether gossip reaches it, whether its entry is in Cilium's configuration, and whether a connection with that entry works. Exits with 1 if no pod runs, because the status is then out of date.",
  flags: {
    output: OUTPUT_FLAG,
    entry: booleanFlag({
      name: "allow-list-entry",
      default: false,
      help: "Print only this cluster's entry for the allow-list",
    }),
    ...FLAGS,
  },
  run: (values, io) =>
    withMeshmesh(values, async (installation) => {
      const mesh = await readStatus(installation);
      if (values.entry) {
        if (!mesh.record) throw new InputError("this cluster has no record yet; see `kgctl meshmesh doctor`");
        const entry = { name: mesh.record.name, key: mesh.key, id: mesh.record.id };
        // Quoted, because YAML would read some names as numbers or booleans.
        const lines = Object.entries(entry).map(
          ([name, value], index) => `${index === 0 ? "-" : " "} ${name}: ${JSON.stringify(value)}`,
        );
        io.print(values.output === "json" ? jsonLines(entry) : lines);
        return EXIT.ok;
      }
      const pod = await activePod(installation);
      io.print(
        values.output === "json"
          ? jsonLines({ ...mesh, pod: pod ?? null })
          : statusText(mesh, pod, palette(io)),
      );
      return pod === undefined ? EXIT.failed : EXIT.ok;
    }),
});

function statusText(mesh: MeshStatus, pod: string | undefined, colours: Palette): string[] {
  const { record, clusters, orphans, problems } = mesh;
  const own = table([
    ["Cluster:", record ? `${record.name} (ID ${record.id})` : "unknown"],
    ["Key:", mesh.key],
    ["State:", `${admissionCell(mesh.phase, colours)}${mesh.dryRun ? " (dry run: nothing is written)" : ""}`],
    ["Endpoint:", endpointText(record)],
    ["Gossip:", record?.gossipAddress ?? "-"],
    ["Pod:", pod ? `${pod} (${mesh.version})` : colours.red("none runs; this status is out of date")],
  ]);
  const header = ["NAME", "ID", "KEY", "ADMISSION", "GOSSIP", "ENDPOINT", "ENTRY", "LINK"];
  const rows = clusters.map((cluster) => clusterRow(cluster, colours));
  return paragraphs([
    own,
    section("Other clusters", rows.length === 0 ? [] : table([header, ...rows])),
    ...(orphans.length === 0 ? [] : [section("Entries without a record", orphans)]),
    ...(problems.length === 0 ? [] : [problemSection(problems, colours)]),
  ]);
}

function clusterRow(cluster: ClusterStatus, colours: Palette): string[] {
  const { record, admission, evictedBy, reachable, unreachableSince, entry, link } = cluster;
  const isGone = admission === "left" || admission === "evicted";
  const unreachable = `unreachable${unreachableSince ? ` since ${unreachableSince}` : ""}`;
  return [
    record.name,
    `${record.id}`,
    record.key.slice(0, 8),
    admissionCell(admission, colours) + (evictedBy ? ` by ${evictedBy}` : ""),
    isGone ? "-" : reachable ? "reachable" : colours.yellow(unreachable),
    isGone ? "-" : endpointText(record),
    `${entry}`,
    !link ? "-" : (link.ok ? colours.green : colours.red)(linkText(link)),
  ];
}

function admissionCell(admission: string, colours: Palette): string {
  const text = `${admission}`;
  if (admission === "accepted") return colours.green(text);
  return admission === "left" || admission === "evicted" ? colours.dim(text) : colours.yellow(text);
}

export function problemSection(problems: readonly Problem[], colours: Palette): string[] {
  const lines = problems.flatMap(({ severity, code, message }) => {
    const [first = "", ...rest] = hanging(`${severity} ${code}: ${message}`);
    return [first.replace(/^\w+/, severity === "error" ? colours.red : colours.yellow), ...rest];
  });
  return section("Problems", [...lines, colours.dim("`kgctl meshmesh doctor` shows the fixes.")]);
}
