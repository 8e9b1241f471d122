/** `kgctl blocked list` and `kgctl blocked release`. */
import { Agents, type BlockedItem, listBlocked, requestRelease } from "../../inspection/agents/index.ts";
import { NODES } from "../../kube/index.ts";
import { ANNOTATIONS } from "../../mesh/index.ts";
import { errorMessage, InputError, systemClock } from "../../runtime/index.ts";
import { defineAction } from "../framework/command.ts";
import { EXIT } from "../framework/errors.ts";
import { OUTPUT_FLAG, optionalFlag } from "../framework/flag-types.ts";
import { ALL_FLAG, rangesToRelease } from "../output/blocked.ts";
import { count, jsonLines, table } from "../output/text.ts";
import { INSTALLATION_FLAGS, withInstallation } from "./clients.ts";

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
      const nodes = values.node === undefined ? [...agents.pods.keys()] : [values.node];
      const { items, unknown } = await listBlocked(agents, nodes);
      if (values.output === "json") io.print(jsonLines({ items, unknown }));
      else if (items.length > 0) io.print(listText(items));
      else if (unknown.length === 0) io.print("No ranges are blocked.");
      for (const { node, message } of unknown) io.printError(`kgctl: cannot ask ${node}: ${message}`);
      return unknown.length === 0 ? EXIT.ok : EXIT.failed;
    }),
});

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
      const failures = await requestRelease(client, names, ranges, id);
      for (const error of failures) io.printError(`kgctl: ${errorMessage(error)}`);
      const asked = count(names.length - failures.length, "node");
      io.print(`Asked ${asked} to release the ranges. Check with \`kgctl blocked list\`.`);
      return failures.length === 0 ? EXIT.ok : EXIT.failed;
    });
  },
});
