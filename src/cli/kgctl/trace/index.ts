/** `kgctl trace`. */

import { type Cluster, readMesh, refusal, resolveTerminal } from "../../../inspection/index.ts";
import { quoted } from "../../../mesh/index.ts";
import { type Terminal, type Trace, TracedMesh, tracePath } from "../../../mesh/trace/index.ts";
import { defineAction } from "../../framework/command.ts";
import { EXIT, UsageError } from "../../framework/errors.ts";
import { OUTPUT_FLAG, optionalFlag } from "../../framework/flag-types.ts";
import { palette, withProgress } from "../../output/terminal.ts";
import { jsonLines } from "../../output/text.ts";
import { withInstallation } from "../clients.ts";
import { MESH_FLAGS, meshSelection } from "../mesh-flags.ts";
import { traceText } from "./text.ts";

export const trace = defineAction({
  usage: "FROM TO [FLAGS]",
  description:
    "FROM and TO are [pod/]NAMESPACE/NAME, [node/]NAME, [peer/]NAME or an IP address. No packet is sent: the hops follow from the routes, firewall rules and allowed IPs that are planned for each host. Exit codes: 0 if there is a path in both directions; 3 if there is none; 1 for other errors; 2 for invalid arguments.",
  flags: {
    output: OUTPUT_FLAG,
    via: optionalFlag({
      name: "via",
      value: "NODE",
      help: "Leader through which a Peer routes all other traffic, as after peer add --all-traffic",
    }),
    ...MESH_FLAGS,
  },
  operands: [
    { name: "FROM", complete: "nodes" },
    { name: "TO", complete: "nodes" },
  ],
  async run(values, io, _given, [from = "", to = ""]) {
    const result = await withInstallation(values, (client) =>
      withProgress(io, "Reading the cluster", async () => {
        const { input } = await readMesh(client, meshSelection(values));
        return traceBetween(from, to, values.via, { client, input, mesh: new TracedMesh(input) });
      }),
    );
    io.print(values.output === "json" ? jsonLines(result) : traceText(result, palette(io)));
    return result.reachable ? EXIT.ok : EXIT.excluded;
  },
});

async function traceBetween(
  from: string,
  to: string,
  via: string | undefined,
  cluster: Cluster,
): Promise<Trace> {
  const { mesh } = cluster;
  const source = await terminalOf(from, cluster);
  const target = await terminalOf(to, cluster);
  if (source.kind === "host" && source.node === undefined)
    throw refusal(
      `${from} belongs to no pod CIDR, node, Peer or allowed-location-ip, so it cannot be the source`,
    );
  if (via !== undefined && source.kind !== "peer" && target.kind !== "peer")
    throw refusal("--via applies only to a Peer");
  if (via !== undefined && !mesh.hasTunnels(via))
    throw refusal(`--via must name a leader, and ${via} is none`);
  const result = tracePath(mesh, source, target, { via });
  if (result === undefined) throw refusal(`${from} and ${to} have no addresses of the same IP family`);
  return result;
}

async function terminalOf(text: string, cluster: Cluster): Promise<Terminal> {
  const terminal = await resolveTerminal(text, cluster);
  if (terminal !== undefined) return terminal;
  throw new UsageError(
    `cannot trace: ${quoted(text)} is none of [pod/]NAMESPACE/NAME, [node/]NAME, [peer/]NAME and an IP address`,
  );
}
