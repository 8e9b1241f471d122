/** A trace as text. */
import { type Hop, type Path, placeText, type Trace, type Transport } from "../../../mesh/trace/index.ts";
import { listOf } from "../../../status/doctor/index.ts";
import { type RelayedTunnel, type ReportedPath, relayMessage } from "../../../status/index.ts";
import type { Palette } from "../../output/terminal.ts";
import { paragraphs, table, wrap } from "../../output/text.ts";

const TRANSPORTS: Readonly<Record<Transport, string>> = {
  local: "local",
  direct: "direct",
  ipip: "IPIP",
  vxlan: "VXLAN",
  overlay: "CNI overlay",
  wireguard: "WireGuard",
  uplink: "uplink",
};

/** What the agents on a path know about it. */
export interface HopReports {
  readonly brokenPaths: readonly ReportedPath[];
  readonly relayedTunnels: readonly RelayedTunnel[];
  /** The nodes whose agents could not be asked. */
  readonly unchecked: readonly string[];
}

/** In either direction. A path that a follower reports through its leader is broken beyond that leader. */
export function breaks({ from, to, via = from }: ReportedPath, hop: Hop): boolean {
  const ends = [hop.from, hop.to].map(({ kind, name }) => `${kind}/${name}`);
  return ends.includes(`node/${via}`) && ends.includes(`${to.kind.toLowerCase()}/${to.name}`);
}

export function carries({ from, to }: RelayedTunnel, hop: Hop): boolean {
  return [hop.from, hop.to].every(({ kind, name }) => kind === "node" && (name === from || name === to));
}

export function traceText(trace: Trace & HopReports, colours: Palette): string[] {
  const { from, to, request, reply, symmetric, reachable, brokenPaths, relayedTunnels, unchecked } = trace;
  const end = (place: Trace["from"]) =>
    placeText(place) + (place.name === place.address ? "" : ` (${place.address})`);
  const showsReply = reply !== null && (!symmetric || !reachable);
  const blocks = [
    [`Planned path from ${end(from)} to ${end(to)}`, ...hopTable(request, trace, colours)],
    ...(showsReply ? [["Replies", ...hopTable(reply, trace, colours)]] : []),
    wrap(verdict(trace)).map(reachable ? String : colours.red),
    brokenPaths.flatMap(({ from, message }) =>
      wrap(`Broken now: ${from} reports that ${message}.`).map(colours.red),
    ),
    relayedTunnels.flatMap((tunnel) =>
      wrap(
        `Relayed now: ${relayMessage([tunnel])}. The relay cannot decrypt it. For a direct path: ${tunnel.fix}`,
      ),
    ),
    unchecked.length === 0 ? [] : wrap(`Could not ask ${listOf(unchecked)} whether these hops work.`),
  ];
  return paragraphs(blocks);
}

function hopTable(
  { hops }: Path,
  { brokenPaths, relayedTunnels }: HopReports,
  { green, red, yellow }: Palette,
): string[] {
  if (hops.length === 0) return [];
  const rows = hops.map((hop) => [
    placeText(hop.from),
    placeText(hop.to),
    [
      TRANSPORTS[hop.transport],
      ...relayedTunnels.flatMap((tunnel) => (carries(tunnel, hop) ? yellow(`via ${tunnel.via}`) : [])),
      ...(brokenPaths.some((path) => breaks(path, hop)) ? [red("(broken)")] : []),
    ].join(" "),
    hop.transport === "local" ? "-" : hop.encrypted ? green("yes") : yellow("no"),
    hop.masqueraded ? `${hop.source} (masqueraded)` : hop.source,
    hop.route ?? "-",
  ]);
  return table([["FROM", "TO", "LINK", "ENCRYPTED", "SOURCE", "ROUTE"], ...rows]).map((line) => `  ${line}`);
}

function verdict({ request, reply, symmetric }: Trace): string {
  if (reply === null) return `No path: ${request.reason}.`;
  if (reply.outcome === "failed") return `No path for replies: ${reply.reason}.`;
  const last = request.hops.at(-1);
  if (last === undefined) return "Delivered on the same machine.";
  const arrival =
    request.outcome === "external" ? `Leaves the mesh at ${placeText(last.from)}.` : "Delivered.";
  return [
    arrival,
    ...request.hops.flatMap(({ to, allowedBy }) =>
      allowedBy ? `${placeText(to)} allows only ${allowedBy.join(", ")}.` : [],
    ),
    encryption(request.hops),
    symmetric ? "Replies take the same path." : "Replies take another path.",
  ].join(" ");
}

function encryption(hops: readonly Hop[]): string {
  const remote = hops.filter(({ transport }) => transport !== "local");
  const plain = remote.filter(({ encrypted }) => !encrypted).length;
  if (remote.length === 0) return "The packet stays on its node.";
  if (plain === 0) return "Every hop between machines is encrypted.";
  if (plain === remote.length) return "No hop is encrypted.";
  return `${plain} of ${remote.length} hops between machines ${plain === 1 ? "is" : "are"} not encrypted.`;
}
