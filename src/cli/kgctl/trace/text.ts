/** A trace as text. */
import { type Hop, type Path, placeText, type Trace, type Transport } from "../../../mesh/trace/index.ts";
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

export function traceText(trace: Trace, colours: Palette): string[] {
  const { from, to, request, reply, symmetric, reachable } = trace;
  const end = (place: Trace["from"]) =>
    placeText(place) + (place.name === place.address ? "" : ` (${place.address})`);
  const showsReply = reply !== null && (!symmetric || !reachable);
  const blocks = [
    [`${end(from)} to ${end(to)}`, ...hopTable(request, colours)],
    ...(showsReply ? [["Replies", ...hopTable(reply, colours)]] : []),
    wrap(verdict(trace)).map(reachable ? String : colours.red),
  ];
  return paragraphs(blocks);
}

function hopTable({ hops }: Path, { green, yellow }: Palette): string[] {
  if (hops.length === 0) return [];
  const rows = hops.map((hop) => [
    placeText(hop.from),
    placeText(hop.to),
    TRANSPORTS[hop.transport],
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
