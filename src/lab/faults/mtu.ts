/** Networks on the way that take only shorter packets, and say so or not. */
import { INTERNET } from "../scenario/blueprint.ts";
import { type FaultKind, healOnce } from "./fault.ts";
import { addRouterRules } from "./router-rules.ts";

export interface MtuFault {
  readonly fault: "mtu";
  /** A host with an uplink, or a place with NAT. */
  readonly host: string;
  /** Of the internet on the way to and from it. */
  readonly bytes: number;
  /** Whether senders of longer packets that must not be fragmented are told ("fragmentation needed"); else it is a PMTU black hole. @default true */
  readonly answer?: boolean | undefined;
}

/** The least that IPv4 allows (RFC 791), and the most that Ethernet has. */
const LEAST = 68;
const MOST = 1500;

export const MTU: FaultKind<MtuFault> = {
  about:
    "The internet takes only shorter packets to and from a host: longer ones are fragmented or, when they must not be, dropped; `answer: false` keeps quiet about it. Hosts may remember what they were told for ten minutes.",
  lasts: true,
  parameters: {
    host: {
      type: "string",
      names: "cables",
      description: "Name of a host with a public address, or of a place with NAT.",
    },
    bytes: {
      type: "integer",
      description: "Length of the longest packet that passes.",
      minimum: LEAST,
      maximum: MOST,
    },
    answer: {
      type: "boolean",
      description: "Whether senders are told by ICMP; false is a black hole for long packets.",
      default: true,
    },
  },
  required: ["host", "bytes"],
  apply: async (lab, { host, bytes, answer = true }) => {
    const before = await lab.underlay.setPathMtu(host, bytes);
    const addresses = lab.underlay
      .linksOf(host)
      .flatMap((link) => (link.near.namespace === INTERNET ? link.addresses : []));
    const quiet = answer ? [] : addresses.flatMap(keepQuiet);
    const speak = await addRouterRules(lab.underlay.namespace(INTERNET), "ip output", quiet);
    return healOnce(async () => {
      await speak();
      await lab.underlay.setPathMtu(host, before);
    });
  },
};

/** Drops what the router says of packets from and to an address: in "fragmentation needed" stands the header of the packet it is about. */
function keepQuiet(address: string): string[] {
  const number = address.split(".").reduce((sum, part) => sum * 256 + Number(part), 0);
  const said = "icmp type destination-unreachable icmp code 4";
  return [`${said} @th,160,32 ${number} drop`, `${said} @th,192,32 ${number} drop`];
}
