/** A reduced path MTU, with or without ICMP errors. */
import { INTERNET } from "../scenario/blueprint.ts";
import { type FaultDefinition, healOnce } from "./fault.ts";
import { addRouterRules } from "./nftables.ts";

export interface MtuFault {
  readonly fault: "mtu";
  /** A host with an uplink, or a site with NAT. */
  readonly host: string;
  readonly bytes: number;
  /** Whether to send ICMP "fragmentation needed". False creates a PMTU black hole. @default true */
  readonly answer?: boolean | undefined;
}

/** The IPv4 minimum (RFC 791) and the Ethernet maximum. */
const MIN_MTU = 68;
const MAX_MTU = 1500;

export const MTU: FaultDefinition<MtuFault> = {
  description:
    "Lowers the path MTU between a host and the internet. Larger packets are fragmented, or dropped if DF is set. Hosts may cache the lower MTU for ten minutes after healing.",
  lasting: true,
  parameters: {
    host: {
      type: "string",
      target: "host-or-nat",
      description: "Name of a host with a public address, or of a site with NAT.",
    },
    bytes: {
      type: "integer",
      description: "The path MTU.",
      minimum: MIN_MTU,
      maximum: MAX_MTU,
    },
    answer: {
      type: "boolean",
      description: "Whether to send ICMP errors for oversized packets. False creates a PMTU black hole.",
      default: true,
    },
  },
  required: ["host", "bytes"],
  apply: async (lab, { host, bytes, answer = true }) => {
    const before = await lab.underlay.setPathMtu(host, bytes);
    const addresses = lab.underlay
      .linksOf(host)
      .flatMap((link) => (link.near.namespace === INTERNET ? link.addresses : []));
    const rules = answer ? [] : addresses.flatMap(dropFragmentationNeeded);
    const removeRules = await addRouterRules(lab.underlay.namespace(INTERNET), "ip output", rules);
    return healOnce(async () => {
      await removeRules();
      await lab.underlay.setPathMtu(host, before);
    });
  },
};

/** Drops "fragmentation needed" errors whose embedded IP header has this source or destination address. */
function dropFragmentationNeeded(address: string): string[] {
  const number = address.split(".").reduce((sum, part) => sum * 256 + Number(part), 0);
  const match = "icmp type destination-unreachable icmp code 4";
  return [`${match} @th,160,32 ${number} drop`, `${match} @th,192,32 ${number} drop`];
}
