/** Collects what the planner needs to know about this host in order to choose MTUs. */
import type { HostDriver, HostFacts } from "../../linux/index.ts";
import {
  autoMtu,
  type HostState,
  hostProblem,
  type OwnHost,
  POD_BRIDGE,
  type Problem,
} from "../../mesh/index.ts";
import type { AgentOptions } from "../options.ts";

/** An explicit `--mtu` replaces what the links and routes suggest, so none is looked up. */
export function describeMtus(
  { links, defaultRoute }: HostFacts,
  { mtu }: Pick<AgentOptions, "mtu">,
  host: Pick<HostDriver, "pathMtus">,
): Pick<OwnHost, "mtu" | "pathMtus" | "podBridge"> {
  const bridge = links.find(({ name, kind }) => name === POD_BRIDGE && kind === "bridge");
  const ports = links.filter(({ master }) => bridge !== undefined && master === bridge.index);
  const podBridge = bridge && { mtu: bridge.mtu, smallestPort: Math.min(...ports.map((port) => port.mtu)) };
  if (mtu !== "auto") return { mtu, podBridge };
  return { mtu: autoMtu(defaultRoute?.mtu), podBridge, pathMtus: (addresses) => host.pathMtus(addresses) };
}

export function mssClampProblems({ firewall }: HostState, hostname: string): Problem[] {
  if (!firewall?.lacksMssClamp) return [];
  const message = "the kernel or nft rejected the rules that clamp the TCP MSS";
  return [hostProblem(hostname, "mss-clamp-unsupported", message)];
}
