/** `kgctl blocked list` and `kgctl blocked release`. */
import type { Prefix } from "../../ip/index.ts";
import { fieldsOf, isConflict, isNotFound, type KubeClient, NODES } from "../../kube/index.ts";
import { ANNOTATIONS, addReleaseRequests, compareBytes } from "../../mesh/index.ts";
import { errorMessage, Semaphore, systemClock } from "../../runtime/index.ts";
import type { BlockedStatus } from "../../status/index.ts";
import { defineAction } from "../framework/command.ts";
import { EXIT, InputError } from "../framework/errors.ts";
import { optionalFlag } from "../framework/flag-types.ts";
import { ALL_FLAG, OUTPUT_FLAG, rangesToRelease, timeText } from "../output/blocked.ts";
import { count, jsonLines, table } from "../output/text.ts";
import { INSTALLATION_FLAGS, withInstallation } from "./clients.ts";
import { Agents } from "./status/agents.ts";

const CONCURRENT_PATCHES = 8;

/** A check-in between the read and the patch is a conflict, and is rare twice in a row. */
const PATCH_ATTEMPTS = 5;

const NODE_FLAG = optionalFlag({ name: "node", value: "NAME", help: "Only on this node" });

export const list = defineAction({
  usage: "[--node NAME] [-o json] [FLAGS]",
  description:
    "Lists the pod ranges of deleted Nodes, and the allowed-location-ips that no live node serves. Each agent has its own list, which is read as `kgctl status` does. Exits with 1 if an agent cannot be asked.",
  flags: { node: NODE_FLAG, output: OUTPUT_FLAG, ...INSTALLATION_FLAGS },
  run: (values, io) =>
    withInstallation(values, async (client) => {
      const agents = await Agents.find(client, undefined, values);
      if (agents.unavailable !== undefined) throw new InputError(agents.unavailable.message);
      const summary = new BlockedSummary();
      const unknown: { node: string; message: string }[] = [];
      const ask = async (node: string) => {
        const reply = await agents.status(node);
        const blocked = reply.ok ? reply.value.mesh?.blocked : undefined;
        if (blocked !== undefined) summary.add(node, blocked);
        else
          unknown.push({ node, message: reply.ok ? "the agent is starting, or is too old" : reply.message });
      };
      await Promise.all((values.node === undefined ? [...agents.pods.keys()] : [values.node]).map(ask));
      unknown.sort((a, b) => compareBytes(a.node, b.node));
      const items = summary.items();
      if (values.output === "json") io.print(jsonLines({ items, unknown }));
      else if (items.length > 0) io.print(listText(items));
      else if (unknown.length === 0) io.print("No ranges are blocked.");
      for (const { node, message } of unknown) io.printError(`kgctl: cannot ask ${node}: ${message}`);
      return unknown.length === 0 ? EXIT.ok : EXIT.failed;
    }),
});

interface BlockedItem {
  readonly range: string;
  readonly reason: "deleted-node" | "location-down";
  /** When the first node blocked it. Unknown for a location. */
  since?: string | undefined;
  readonly nodes: string[];
}

/** Groups the agents' lists by range. */
class BlockedSummary {
  readonly #items = new Map<string, BlockedItem>();

  add(node: string, { ranges, locationIPs }: BlockedStatus): void {
    for (const range of locationIPs) this.#item(range, "location-down").nodes.push(node);
    for (const { range, since } of ranges) {
      const item = this.#item(range, "deleted-node");
      item.nodes.push(node);
      if (item.since === undefined || timeText(since) < item.since) item.since = timeText(since);
    }
  }

  items(): BlockedItem[] {
    return [...this.#items.values()]
      .map((item) => ({ ...item, nodes: item.nodes.toSorted(compareBytes) }))
      .sort((a, b) => a.range.localeCompare(b.range, "en", { numeric: true }));
  }

  #item(range: string, reason: BlockedItem["reason"]): BlockedItem {
    const item = this.#items.get(`${range} ${reason}`) ?? { range, reason, nodes: [] };
    this.#items.set(`${range} ${reason}`, item);
    return item;
  }
}

function listText(items: readonly BlockedItem[]): string[] {
  const rows = items.map(({ range, reason, since = "-", nodes }) => [
    range,
    reason,
    since,
    nodes.length > 3 ? count(nodes.length, "node") : nodes.join(", "),
  ]);
  return table([["RANGE", "REASON", "SINCE", "BLOCKED ON"], ...rows]);
}

export const release = defineAction({
  usage: "(CIDR... | --all) [--node NAME] [FLAGS]",
  description: `Releases whatever is blocked for deleted Nodes inside each CIDR. Traffic to it then follows the hosts' own routes, unencrypted. Writes the annotation ${ANNOTATIONS.releaseBlocked} of every Node, so an agent that is down releases the ranges when it starts.`,
  flags: { all: ALL_FLAG, node: NODE_FLAG, ...INSTALLATION_FLAGS },
  operands: [{ name: "CIDR", optional: true, repeatable: true }],
  run(values, io, _given, operands) {
    const ranges = rangesToRelease(operands, values.all);
    const id = String(systemClock.now());
    return withInstallation(values, async (client) => {
      const { items } = await client.list(NODES, { limit: 500 });
      const names = items
        .map(({ metadata }) => metadata.name)
        .filter((name) => name === (values.node ?? name));
      if (values.node !== undefined && names.length === 0)
        throw new InputError(`cannot find node "${values.node}"`);
      const queue = new Semaphore(CONCURRENT_PATCHES);
      const results = await Promise.allSettled(
        names.map((name) => queue.run(() => annotate(client, name, ranges, id))),
      );
      const failures = results.flatMap((result) => (result.status === "rejected" ? [result.reason] : []));
      for (const error of failures) io.printError(`kgctl: ${errorMessage(error)}`);
      const asked = count(names.length - failures.length, "node");
      io.print(`Asked ${asked} to release the ranges. Check with \`kgctl blocked list\`.`);
      return failures.length === 0 ? EXIT.ok : EXIT.failed;
    });
  },
});

/** The resource version keeps two concurrent commands from overwriting each other's requests. */
async function annotate(
  client: KubeClient,
  name: string,
  ranges: readonly Prefix[],
  id: string,
): Promise<void> {
  const key = ANNOTATIONS.releaseBlocked;
  for (let attempt = 1; ; attempt++) {
    try {
      const { annotations, resourceVersion } = (await client.get(NODES, name)).metadata;
      const requests = addReleaseRequests(String(fieldsOf(annotations)[key] ?? ""), ranges, id);
      await client.patch(
        NODES,
        name,
        { metadata: { resourceVersion, annotations: { [key]: requests } } },
        { kind: "merge" },
      );
      return;
    } catch (error) {
      if (isNotFound(error)) return;
      if (!isConflict(error) || attempt === PATCH_ATTEMPTS) throw error;
    }
  }
}
