/** Reads what `kgctl doctor` needs to know about this host's kernel. It changes nothing, and keeps nothing. */
import { existsSync, readFileSync } from "node:fs";
import { type Address, FAMILIES, type Family } from "../../ip/index.ts";
import { ROUTE_PROTOCOL } from "../../mesh/index.ts";
import type { LinkFact } from "../drivers.ts";
import { listBarrierDrops } from "../firewall/barrier-drops.ts";
import { readLinks } from "../host/facts.ts";
import { ByteWriter, NETLINK_ROUTE, NetlinkSocket, readAttributes } from "../netlink/index.ts";
import { familyNumber, RTM_GETNEIGH, readAddress } from "../netlink/rtnetlink.ts";
import type { KernelRoute } from "../routes/codec.ts";
import { listForeignRoutes } from "../routes/foreign.ts";
import { type KernelRule, listRules } from "../routes/rules.ts";
import { type RouteAnswer, type RouteQuery, routePackets } from "./route-lookup.ts";

export type { KernelRoute, KernelRule, RouteAnswer, RouteQuery };

export interface HostRouting {
  readonly links: readonly LinkFact[];
  /** Those of other programs, and the kernel's own. The rules are in the order of their evaluation. */
  readonly routes: readonly KernelRoute[];
  readonly rules: readonly KernelRule[];
}

/** Every method may throw NetlinkError or FirewallError. */
export interface HostInspector {
  routing(): HostRouting;
  /** One answer for each query. */
  route(queries: readonly RouteQuery[]): RouteAnswer[];
  /** The addresses on the host's links that have answered at some time, with those that did so recently first. */
  neighbours(): Address[];
  /** Whether the host forwards the IPv4 packets that arrive on this link. */
  forwardsFrom(link: string): boolean;
  /** Whether iptables sees the packets that this bridge passes between its ports. */
  filtersBridge(bridge: string, family: Family): boolean;
  barrierDrops(withinMs: number): Promise<Address[]>;
}

/** struct ndmsg, and the attribute with the address (linux/neighbour.h). */
const NEIGHBOUR_HEADER = 12;
const NDA_DST = 1;
const STATE_OFFSET = 8;

/** NUD_REACHABLE, NUD_DELAY and NUD_PROBE, and NUD_STALE. The kernel keeps a deleted pod's stale entry for long. */
const STATES = { recent: 0x02 | 0x08 | 0x10, stale: 0x04 };

export const hostInspector: HostInspector = {
  routing: () =>
    withSocket((socket) => ({
      links: readLinks(socket),
      routes: listForeignRoutes(socket),
      rules: listRules(socket).filter(({ protocol }) => protocol !== ROUTE_PROTOCOL),
    })),
  route: (queries) => withSocket((socket) => routePackets(socket, queries)),
  neighbours: () => withSocket(listNeighbours),
  forwardsFrom: (link) => readFileSync(`/proc/sys/net/ipv4/conf/${link}/forwarding`, "utf8").trim() !== "0",
  filtersBridge,
  barrierDrops: listBarrierDrops,
};

/** The sysctl exists only while br_netfilter is loaded. If it is 0, a bridge can still have its own option set. */
function filtersBridge(bridge: string, family: Family): boolean {
  const tables = family === 4 ? "iptables" : "ip6tables";
  const sysctl = `/proc/sys/net/bridge/bridge-nf-call-${tables}`;
  const isSet = (path: string) => existsSync(path) && readFileSync(path, "utf8").trim() !== "0";
  return existsSync(sysctl) && (isSet(sysctl) || isSet(`/sys/class/net/${bridge}/bridge/nf_call_${tables}`));
}

function listNeighbours(socket: NetlinkSocket): Address[] {
  const entries = FAMILIES.flatMap((family) => {
    const payload = new ByteWriter().u8(familyNumber(family)).u8(0).u16(0).u32(0).u32(0).finish();
    return socket.dumpAs({ type: RTM_GETNEIGH, payload, what: "list neighbours" }, ({ payload }) => ({
      address: readAddress(readAttributes(payload.subarray(NEIGHBOUR_HEADER)).get(NDA_DST), family),
      state: payload[STATE_OFFSET] ?? 0,
    }));
  });
  return Object.values(STATES).flatMap((mask) =>
    entries.flatMap(({ address, state }) => (state & mask && address) || []),
  );
}

function withSocket<T>(action: (socket: NetlinkSocket) => T): T {
  const socket = new NetlinkSocket({ protocol: NETLINK_ROUTE });
  try {
    return action(socket);
  } finally {
    socket.close();
  }
}
