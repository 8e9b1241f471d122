/** `kgctl meshmesh plan`: runs the pod's planner on Cilium's live objects, and writes nothing. */

import { deployedFlags, findStatus, lookUp } from "../../../inspection/meshmesh/index.ts";
import {
  type Change,
  type CiliumSnapshot,
  describeCluster,
  planCilium,
  readCilium,
} from "../../../meshmesh/cilium/index.ts";
import { detectInstallation } from "../../../meshmesh/cilium/plan/index.ts";
import {
  type CiliumOptions,
  DEFAULT_CILIUM_OPTIONS,
  endpointText,
  type MeshStatus,
} from "../../../meshmesh/model/index.ts";
import { chooseCredentials, trustClaims } from "../../../meshmesh/trust/index.ts";
import { systemClock } from "../../../runtime/index.ts";
import { shellQuote } from "../../../text/index.ts";
import { defineAction } from "../../framework/command.ts";
import { EXIT } from "../../framework/errors.ts";
import { OUTPUT_FLAG } from "../../framework/flag-types.ts";
import { CILIUM_FLAGS, ciliumOptions } from "../../kg/meshmesh-flags.ts";
import { type Palette, palette } from "../../output/terminal.ts";
import { jsonLines, paragraphs, section, table } from "../../output/text.ts";
import { problemLines } from "./doctor.ts";
import { deployedOptions, FLAGS, withMeshmesh } from "./flags.ts";

export const plan = defineAction({
  usage: "[FLAGS]",
  description:
    "Compares Cilium's objects with the records in the pod's status. Before installation it shows how Cilium is set up, the record that this cluster would publish, and the values that the chart needs. The flags of `kg meshmesh` below override the installed ones, to preview their effect. It changes nothing, and exits with 1 if it finds an error.",
  flags: { output: OUTPUT_FLAG, ...CILIUM_FLAGS, ...FLAGS },
  run(values, io, given) {
    const typed = Object.entries(ciliumOptions(values));
    const overrides = typed.filter(([option]) => given.has(FLAG_OF[option as keyof CiliumOptions].name));
    return withMeshmesh(values, async (installation) => {
      const status = await findStatus(installation);
      const installed = status?.options ?? deployedOptions(await deployedFlags(installation));
      const options = { ...installed, ...Object.fromEntries(overrides) };
      const snapshot = await readCilium(installation.client, options, lookUp);
      const preview = previewOf(
        snapshot,
        options,
        status,
        installation.client.serverTime() ?? systemClock.now(),
      );
      io.print(values.output === "json" ? jsonLines(preview) : previewText(preview, palette(io)));
      return preview.problems.some(({ severity }) => severity === "error") ? EXIT.failed : EXIT.ok;
    });
  },
});

const FLAG_OF = {
  ...CILIUM_FLAGS,
  namespace: CILIUM_FLAGS.ciliumNamespace,
  port: CILIUM_FLAGS.apiserverPort,
};

/** The result holds no secret. */
function previewOf(
  snapshot: CiliumSnapshot,
  options: CiliumOptions,
  status: MeshStatus | undefined,
  now: number,
) {
  const { facts, tls, issued, problems } = describeCluster(snapshot, options);
  const { phase, clusters = [], orphans = [] } = status ?? {};
  const peers = clusters
    .filter(({ admission }) => phase === "accepted" && admission === "accepted")
    .map(({ record }) => ({
      record,
      ...(facts && chooseCredentials({ facts, tls, issued, peer: record, options, now })),
    }));
  // The pod keeps an entry unless it had accepted that cluster, and lists those that it keeps as orphans.
  const kept = [
    ...orphans,
    ...clusters.flatMap((each) => (each.admission === "accepted" ? each.record.name : [])),
  ];
  const remove = clusters.map(({ record }) => record.name).filter((name) => !kept.includes(name));
  const isOut = phase === "left" || phase === "evicted";
  const planned = planCilium({ snapshot, options, peers, remove: isOut ? "all" : remove });
  const { kvstoreMesh, version } = detectInstallation(snapshot, options);
  return {
    installed: status !== undefined,
    chartValues: status === undefined ? chartValues(snapshot, options) : [],
    cilium: snapshot.agent ? { version: version ?? null, kvstoreMesh } : null,
    record: facts ? { ...facts, trust: trustClaims(tls, options) } : null,
    changes: planned.changes.map((change) => ({ ...change, reason: reasonFor(change, status) })),
    orphans: planned.orphans,
    problems: [
      ...problems,
      ...peers.flatMap((peer) => peer.problems ?? []),
      // The chart creates the objects that are written, so they may be missing until then.
      ...planned.problems.filter(({ code }) => status !== undefined || code !== "object-missing"),
    ],
  };
}

/** The values that this Cilium needs. Helm refuses to install an object that another release owns. */
function chartValues(snapshot: CiliumSnapshot, options: CiliumOptions): string[] {
  const { kvstoreMesh, clientMinor = 20 } = detectInstallation(snapshot, options);
  return [
    options.namespace !== DEFAULT_CILIUM_OPTIONS.namespace && `cilium.namespace=${options.namespace}`,
    snapshot.clustermesh && "cilium.create.clustermeshSecret=false",
    snapshot.kvstoremesh && "cilium.create.kvstoremeshSecret=false",
    snapshot.users && "cilium.create.usersConfigMap=false",
    snapshot.apiserver &&
      clientMinor < 20 &&
      `cilium.hostAliases=${kvstoreMesh === "off" ? "agents" : "kvstoremesh"}`,
  ].filter((value) => typeof value === "string");
}

function reasonFor({ action, key, object }: Change, status: MeshStatus | undefined): string {
  if (status?.phase === "left") return "this cluster has left";
  if (status?.phase === "evicted") return "this cluster is evicted";
  // Keys are NAME, NAME.FILE or NAME.DOMAIN, and etcd users are remote-NAME.
  const name = object.startsWith("ConfigMap/") ? key.replace(/^remote-/, "") : key.split(".")[0];
  const namesakes = status?.clusters.filter(({ record }) => record.name === name) ?? [];
  const cluster = namesakes.find(({ admission }) => admission === "accepted") ?? namesakes[0];
  if (cluster?.admission === "left") return `${name} has left`;
  if (cluster && cluster.admission !== "accepted") return `${name} is ${cluster.admission}`;
  return {
    add: `${name} is accepted`,
    update: `it differs from what ${name}'s record needs`,
    remove: "it is no longer needed",
    adopt: "--adopt takes it over from another field manager",
  }[action];
}

const flagText = (value: string) =>
  value.startsWith("cilium.hostAliases")
    ? `--set ${shellQuote(value)}   (to reach clusters by IP; restarts Cilium's pods when one joins or moves)`
    : `--set ${shellQuote(value)}`;

function previewText(preview: ReturnType<typeof previewOf>, colours: Palette): string[] {
  const { installed, chartValues, cilium, record, changes, orphans, problems } = preview;
  const list = (items: readonly string[]) => items.join(", ") || "-";
  const mode =
    cilium &&
    table([
      ["Version:", cilium.version ?? "unknown"],
      ["KVStoreMesh:", cilium.kvstoreMesh],
      ["Auth mode:", record?.authMode ?? "unknown"],
    ]);
  const fields =
    record &&
    table([
      ["Cluster:", `${record.name} (ID ${record.id} of ${record.maxClusters})`],
      ["Endpoint:", endpointText(record)],
      ["Pod ranges:", list(record.podCidrs)],
      ["Server CAs:", list(record.trust.serverCas)],
      ...Object.entries(record.settings).map(([key, value]) => [`${key}:`, value]),
    ]);
  const steps = changes.map(({ action, object, key, reason, restarts }) => [
    action,
    object,
    key,
    restarts ? `${reason}; restarts its pods` : reason,
  ]);
  return paragraphs([
    section("Cilium", mode ?? []),
    section("This cluster's record", fields ?? []),
    installed
      ? section("Changes", table(steps))
      : ["meshmesh has no status here yet, so no other cluster is known."],
    ...(chartValues.length > 0 ? [section("Install the chart with", chartValues.map(flagText))] : []),
    ...(orphans.length > 0 ? [section("Entries without a record, which are kept", orphans)] : []),
    ...problems.map((problem) => problemLines(problem, colours)),
  ]);
}
