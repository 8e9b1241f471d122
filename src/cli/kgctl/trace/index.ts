/** `kgctl trace`. */

import { Agents } from "../../../inspection/agents/index.ts";
import { type Cluster, readMesh, refusal, resolveTerminal } from "../../../inspection/index.ts";
import { quoted } from "../../../mesh/index.ts";
import { type Terminal, type Trace, TracedMesh, tracePath } from "../../../mesh/trace/index.ts";
import { relayedTunnelsOf, uniqueRelayed } from "../../../status/index.ts";
import { defineAction } from "../../framework/command.ts";
import { EXIT, UsageError } from "../../framework/errors.ts";
import { OUTPUT_FLAG, optionalFlag } from "../../framework/flag-types.ts";
import { palette, withProgress } from "../../output/terminal.ts";
import { jsonLines } from "../../output/text.ts";
import { withInstallation } from "../clients.ts";
import { MESH_FLAGS, meshSelection } from "../mesh-flags.ts";
import { breaks, carries, type HopReports, traceText } from "./text.ts";

const AGENT_TIMEOUT_MS = 3_000;

export const trace = defineAction({
  usage: "FROM TO [FLAGS]",
  description:
    "FROM and TO are [pod/]NAMESPACE/NAME, [node/]NAME, [peer/]NAME or an IP address. No packet is sent: the hops follow from the routes, firewall rules and allowed IPs that are planned for each host. A hop is marked if an agent reports it as broken or relayed. Exit codes: 0 if the plan has a path in both directions; 3 if there is none; 1 for other errors; 2 for invalid arguments.",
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
        const { input, daemonSet } = await readMesh(client, meshSelection(values));
        const planned = await traceBetween(from, to, values.via, {
          client,
          input,
          mesh: new TracedMesh(input),
        });
        const agents = await Agents.find(client, daemonSet, values, { timeoutMs: AGENT_TIMEOUT_MS });
        return { ...planned, ...(await askAboutHops(planned, agents)) };
      }),
    );
    io.print(values.output === "json" ? jsonLines(result) : traceText(result, palette(io)));
    return result.reachable ? EXIT.ok : EXIT.excluded;
  },
});

/** The plan needs no agent, so one that cannot be asked is only noted. */
async function askAboutHops({ request, reply }: Trace, agents: Agents): Promise<HopReports> {
  const hops = [...request.hops, ...(reply?.hops ?? [])].filter(({ transport }) => transport !== "local");
  const nodes = new Set(
    hops.flatMap(({ from, to }) => [from, to]).flatMap(({ kind, name }) => (kind === "node" ? name : [])),
  );
  const reports = await Promise.all(
    [...nodes].map(async (node) => {
      const status = await agents.status(node);
      const live = status.ok ? status.value.live : undefined;
      const broken = live?.paths?.broken.map((path) => ({ ...path, from: node }));
      return { node, broken, relayed: relayedTunnelsOf(node, live) };
    }),
  );
  return {
    brokenPaths: reports
      .flatMap(({ broken = [] }) => broken)
      .filter((path) => hops.some((hop) => breaks(path, hop))),
    relayedTunnels: uniqueRelayed(reports.flatMap(({ relayed }) => relayed)).filter((tunnel) =>
      hops.some((hop) => carries(tunnel, hop)),
    ),
    unchecked: reports.flatMap(({ node, broken }) => (broken === undefined ? node : [])),
  };
}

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
