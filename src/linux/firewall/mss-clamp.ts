/** The chains that clamp the TCP MSS, so that connections fit their path even where ICMP errors are dropped. */
import { POD_BRIDGE } from "../../mesh/index.ts";
import { type FixedChain, filterHook, MANGLE_PRIORITY, rule, type TableLinks } from "./chain.ts";

/** The prefix of the encapsulation links. */
const OWN_LINKS = "kilo-";

/** `rt mtu` is the MSS for the smaller of the routes to the destination and to the source. It is never raised. */
const CLAMP = "tcp option maxseg size set rt mtu";

/**
 * An IPv6 route cannot go below 1280, so one of that size may hide a smaller path. Full segments would then need
 * fragments, and the kernel rejects those that wireguard-go sends in a batch. This MSS fits an underlay of 1200.
 */
const BELOW_IPV6_MINIMUM = "tcp option maxseg size 1220 tcp option maxseg size set 1076";

/**
 * The pod bridge is included because a follower may reach its leader without encapsulation, and because
 * running pods keep the MTU that they started with. The rules apply to both address families.
 */
export function mssClampChains({ mesh, tunnel }: TableLinks): FixedChain[] {
  const named = [mesh, tunnel].filter((name) => name && !name.startsWith(OWN_LINKS));
  const links = [...new Set(named), `${OWN_LINKS}*`, POD_BRIDGE];
  return [
    {
      name: "mss_clamp",
      rules: [
        ...["iifname", "oifname"].map((side) =>
          rule(
            `${side} "${mesh}" meta nfproto ipv6 ${CLAMP} ${BELOW_IPV6_MINIMUM}`,
            "leave room at the IPv6 minimum",
          ),
        ),
        ...links.flatMap((link) => [
          rule(`iifname "${link}" ${CLAMP} return`, "clamp the MSS on input"),
          rule(`oifname "${link}" ${CLAMP} return`, "clamp the MSS on output"),
        ]),
      ],
    },
    {
      name: "mss_forward",
      hook: filterHook("forward", MANGLE_PRIORITY),
      rules: [rule("tcp flags & (syn | rst) == syn jump mss_clamp", "TCP handshakes")],
    },
  ];
}

/** Whether nft's errors concern the clamp. nft quotes each line that it or the kernel rejects. */
export function rejectsMssClamp(stderr: string): boolean {
  return stderr.includes(CLAMP) || stderr.includes("jump mss_clamp");
}
