/** `kgctl meshmesh leave` and `evict`: each writes a request, and waits until the status shows the result. */

import { activePod, type Installation, readStatus } from "../../../inspection/meshmesh/index.ts";
import { CONFIG_MAPS } from "../../../kube/index.ts";
import { type ClusterStatus, type MeshStatus, REQUESTS } from "../../../meshmesh/model/index.ts";
import { systemClock as clock, didYouMean, InputError, sleep } from "../../../runtime/index.ts";
import { shellQuote } from "../../../text/index.ts";
import { defineAction } from "../../framework/command.ts";
import { EXIT } from "../../framework/errors.ts";
import { booleanFlag, durationFlag, optionalFlag } from "../../framework/flag-types.ts";
import type { Io } from "../../framework/io.ts";
import { withProgress } from "../../output/terminal.ts";
import { FLAGS, withMeshmesh } from "./flags.ts";

const TIMEOUT_FLAG = durationFlag({
  name: "timeout",
  default: "1m",
  help: "How long to wait for the result",
});
const POLL_MS = 250;

export const leave = defineAction({
  usage: "[--undo] [FLAGS]",
  description:
    "The other clusters remove this one from their Cilium configuration, and this one removes them. Run it before uninstalling the chart: it waits until another cluster has the news. With --undo the cluster returns as a newcomer, with its current name and ID.",
  flags: {
    undo: booleanFlag({ name: "undo", default: false, help: "Join the mesh again" }),
    timeout: TIMEOUT_FLAG,
    ...FLAGS,
  },
  run: (values, io) =>
    withMeshmesh(values, async (installation) => {
      if ((await readStatus(installation)).phase === "evicted") {
        if (values.undo)
          throw new InputError("an evicted cluster needs a new key; see `kgctl meshmesh doctor`");
        io.print("This cluster was evicted, so it is already out of the mesh.");
        return EXIT.ok;
      }
      await request(installation, REQUESTS.leave, values.undo ? null : "true");
      const { phase } = await waitFor(installation, io, values.timeout, (mesh) => {
        if ((mesh.phase === "left") === values.undo) return "the pod has not acted on the request";
        return undelivered(mesh) ?? (values.undo ? undefined : unremoved(mesh, mesh.clusters));
      });
      if (values.undo && phase !== "accepted" && phase !== "joining") {
        throw new InputError(`this cluster has returned, but is ${phase}; see \`kgctl meshmesh doctor\``);
      }
      io.print(
        values.undo
          ? `This cluster ${phase === "joining" ? "is joining" : "has joined"} the mesh again.`
          : "This cluster has left the mesh. You can uninstall the chart, or return with --undo.",
      );
      return EXIT.ok;
    }),
});

export const evict = defineAction({
  usage: "NAME [--key KEY] [--force] [FLAGS]",
  description:
    "Bans the cluster's key in the whole mesh, and frees its name and ID. This cannot be undone: the cluster can return only with a new key. A cluster that still runs should use `kgctl meshmesh leave` instead. If NAME is an entry without a record, only that entry is removed, and only here.",
  flags: {
    key: optionalFlag({
      name: "key",
      value: "KEY",
      help: "The cluster's public key or its beginning, if several clusters have the name",
    }),
    force: booleanFlag({ name: "force", default: false, help: "Evict a cluster that may still be running" }),
    timeout: TIMEOUT_FLAG,
    ...FLAGS,
  },
  operands: [{ name: "NAME", complete: "meshmesh-clusters" }],
  run: (values, io, _given, [name = ""]) =>
    withMeshmesh(values, async (installation) => {
      const before = await readStatus(installation);
      const carryOut = async (key: string, value: string, pending: Pending) => {
        await request(installation, key, value);
        await waitFor(installation, io, values.timeout, pending);
        // The pod has stored the result. A request that stayed would fill the ConfigMap, or apply again later.
        await request(installation, key, null);
      };
      if (before.orphans.includes(name) && values.key === undefined) {
        await carryOut(REQUESTS.forgetPrefix + name, "", ({ orphans }) =>
          orphans.includes(name) ? "the pod has not removed the entry" : undefined,
        );
        io.print(`Removed the entry of ${name}, which had no record.`);
        return EXIT.ok;
      }
      const target = selectCluster(before, name, values.key);
      const { key } = target.record;
      if (target.admission !== "evicted") {
        if (before.phase !== "accepted") {
          throw new InputError(
            `only an accepted cluster can evict, and this one is ${before.phase}; use another --context`,
          );
        }
        if (!values.force && (await activePod(installation)) === undefined) {
          throw new InputError(
            `no pod runs here, so it is unknown whether ${name} is reachable; --force evicts it anyway`,
          );
        }
        if (!values.force && target.reachable) {
          throw new InputError(
            `${name} is reachable; run \`kgctl meshmesh leave\` there, or ban its key with --force`,
          );
        }
      }
      await carryOut(REQUESTS.evictPrefix + key, name, (mesh) => {
        const current = mesh.clusters.find(({ record }) => record.key === key);
        if (current && current.admission !== "evicted") return "the pod has not acted on the request";
        // If another cluster has taken over the name, the entry is now that cluster's.
        const namesakes = mesh.clusters.filter(({ record }) => record.name === name);
        const isTaken = namesakes.some(({ admission }) => admission === "accepted");
        return undelivered(mesh) ?? (isTaken ? undefined : unremoved(mesh, namesakes));
      });
      io.print(`Evicted ${name} (key ${key}).`);
      return EXIT.ok;
    }),
});

/** What `evict` accepts, for shell completion. */
export async function clusterNames(installation: Installation): Promise<string[]> {
  const { clusters, orphans } = await readStatus(installation);
  const names = clusters.filter(({ admission }) => admission !== "evicted").map(({ record }) => record.name);
  return [...new Set([...names, ...orphans])];
}

function selectCluster(mesh: MeshStatus, name: string, key = ""): ClusterStatus {
  const matches = mesh.clusters.filter(({ record }) => record.name === name && record.key.startsWith(key));
  // Earlier evictions count too. Otherwise repeating the command would evict the name's next holder.
  const [match, ...others] = matches;
  if (match && others.length === 0) return match;
  if (match) {
    const choices = matches.map(({ record, admission }) => `--key=${shellQuote(record.key)} (${admission})`);
    throw new InputError(`${matches.length} clusters are named ${name}; choose with ${choices.join(" or ")}`);
  }
  if (name === mesh.record?.name && mesh.key.startsWith(key)) {
    throw new InputError(`${name} is this cluster; use \`kgctl meshmesh leave\``);
  }
  if (key !== "") throw new InputError(`no cluster named ${name} has the key ${key}`);
  const known = [...mesh.clusters.map(({ record }) => record.name), ...mesh.orphans];
  throw new InputError(`no cluster is named ${name}${didYouMean(name, known)}`);
}

/** @param value null withdraws the request */
async function request(
  { client, namespace }: Installation,
  key: string,
  value: string | null,
): Promise<void> {
  await client.patch(CONFIG_MAPS, REQUESTS.name, { data: { [key]: value } }, { kind: "merge", namespace });
}

/** Says what has yet to happen, or returns undefined once the request is done. */
type Pending = (mesh: MeshStatus) => string | undefined;

const undelivered: Pending = ({ delivered, clusters }) =>
  delivered || !clusters.some(({ admission }) => admission === "accepted" || admission === "expired")
    ? undefined
    : "no other cluster has received the change";

function unremoved({ dryRun }: MeshStatus, clusters: readonly ClusterStatus[]): string | undefined {
  const isWritten = !dryRun && clusters.some(({ entry }) => entry === "written");
  return isWritten ? "Cilium's configuration has not been updated" : undefined;
}

function waitFor(
  installation: Installation,
  io: Io,
  timeoutMs: number,
  pending: Pending,
): Promise<MeshStatus> {
  const deadline = clock.elapsed() + timeoutMs;
  return withProgress(io, "Waiting", async (showProgress) => {
    for (;;) {
      const mesh = await readStatus(installation);
      const reason = pending(mesh);
      if (reason === undefined) return mesh;
      if (clock.elapsed() >= deadline) {
        const cause = (await activePod(installation)) === undefined ? "no pod runs" : reason;
        throw new InputError(
          `timed out: ${cause}. The request stays in effect; see \`kgctl meshmesh doctor\``,
        );
      }
      showProgress(`Waiting: ${reason}`);
      await sleep(clock, POLL_MS);
    }
  });
}
