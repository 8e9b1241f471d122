/** A mesh of three sites and a static Peer, and a round of overlapping faults for it, drawn from a seed. Pure. */
import type { FaultSpec } from "../../../src/lab/index.ts";
import { Dice } from "../dice.ts";

export interface SiteNode {
  readonly name: string;
  readonly site: string;
  /** The address of the site's router. */
  readonly router: string;
  readonly internalIP: string;
  readonly podCIDR: string;
  /** Undefined behind NAT. */
  readonly publicIP: string | undefined;
}

const SITES = { north: 3, south: 2, home: 2 };

export const NODES: readonly SiteNode[] = Object.entries(SITES).flatMap(([site, size], index) =>
  Array.from({ length: size }, (_, position) => ({
    name: `${site}-${position + 1}`,
    site,
    router: `10.${index + 1}.0.1`,
    internalIP: `10.${index + 1}.0.1${position + 1}`,
    podCIDR: `10.244.${index + 1}${position + 1}.0/24`,
    publicIP: site === "home" ? undefined : `203.0.113.${index + 1}${position + 1}`,
  })),
);

export const PEER_ADDRESS = "10.5.0.1";

/** The lab's scenario file. */
export const SCENARIO = {
  name: "overlapping faults",
  ends: ["pods", "nodes", "peers"],
  kg: ["--encapsulate=never", "--failover-hold=5s"],
  places: Object.keys(SITES).map((name, index) => ({
    name,
    lan: `10.${index + 1}.0.0/24`,
    ...(name === "home" && { nat: { address: "198.51.100.7" } }),
    hosts: NODES.filter(({ site }) => site === name).map((node) => ({
      name: node.name,
      private: node.internalIP,
      podCIDR: node.podCIDR,
      ...(node.publicIP === undefined
        ? { annotations: { "kilo.squat.ai/persistent-keepalive": "10" } }
        : { public: node.publicIP }),
    })),
  })),
  hosts: [{ name: "laptop", kind: "peer", public: "198.51.100.200", allowedIPs: [`${PEER_ADDRESS}/32`] }],
};

/**
 * The lab's faults, and four more:
 * - `late-agent`: the host reboots at once, and its agent starts when the fault ends.
 * - `delete-routes`: all of Kilomesh's routes and policy rules are deleted.
 * - `foreign-table`: a rule sends the selected packets to a table whose default route leads to the site's router.
 * - `bridge-down`: the pod bridge is set down.
 */
export type Fault =
  | FaultSpec
  | { readonly fault: "late-agent"; readonly host: string }
  | { readonly fault: "delete-routes"; readonly host: string }
  | { readonly fault: "bridge-down"; readonly host: string }
  | { readonly fault: "foreign-table"; readonly host: string; readonly selector: string };

export interface Step {
  /** Seconds from the start of the round. */
  readonly at: number;
  readonly seconds: number;
  readonly fault: Fault;
  /** Steps that share a lock do not overlap. The lab cannot pause a dead agent or cordon a deleted Node. */
  readonly locks: readonly string[];
}

/** With up to 4 s between the starts, a round has about 13 faults, and four of them at a time. */
const ROUND_SECONDS = 24;

export function drawRound(seed: number): Step[] {
  const dice = new Dice(seed);
  // Half of the faults hit one node, because most leaks need two faults on the same host.
  const unlucky = dice.pick(NODES);
  const steps: Step[] = [];
  for (let at = 0; at < ROUND_SECONDS; ) {
    const [fault, ...locks] = dice.pick(faultsOf(dice.chance(0.5) ? unlucky : dice.pick(NODES), dice));
    const running = steps.filter((step) => step.at + step.seconds >= at);
    if (running.some((step) => step.locks.some((lock) => locks.includes(lock)))) continue;
    steps.push({ at, seconds: 3 + dice.below(12), fault, locks });
    at += dice.below(5);
  }
  return steps;
}

/** No fault changes a node's public address, because a static Peer can miss the change back. */
function faultsOf(node: SiteNode, dice: Dice): (readonly [Fault, ...string[]])[] {
  const { name: host, site, router } = node;
  const neighbour = dice.pick(NODES.filter((other) => other.site === site && other !== node));
  const remote = dice.pick(NODES.filter((other) => other.site !== site));
  const link = node.publicIP === undefined ? "lan" : dice.pick(["lan", "internet", "all"] as const);
  const lock = (part: string) => `${host} ${part}`;
  const machine = ["agent", "link", "routes", "firewall", "route", "rule", "bridge"].map(lock);
  const selector = dice.pick([`from ${node.internalIP}`, `from ${node.podCIDR}`, "to 10.244.0.0/16"]);
  const diverted = dice.pick([remote.podCIDR.replace("/24", "/25"), `${PEER_ADDRESS}/32`]);
  return [
    [{ fault: "power-off", host }, ...machine],
    [{ fault: "late-agent", host }, ...machine],
    [{ fault: "kill", host }, lock("agent")],
    [{ fault: "pause", host }, lock("agent")],
    [{ fault: "api-away", how: dice.pick(["refused", "dropped"] as const) }, "api"],
    [{ fault: "cut", host, link }, lock("link")],
    [{ fault: "flap", host, link, down: 900, up: 1200 }, lock("link")],
    [{ fault: "isolate", host }, lock("link")],
    [{ fault: "drop", from: host, to: neighbour.name, way: "lan", both: dice.chance(0.5) }],
    [{ fault: "nat-address", place: "home", address: "198.51.100.99" }, "nat"],
    [{ fault: "cordon", host }, lock("object")],
    [{ fault: "annotate-node", host, annotations: { "kilo.squat.ai/location": "east" } }, lock("object")],
    [{ fault: "delete-node", host }, lock("object")],
    [{ fault: "delete-routes", host }, lock("routes")],
    [{ fault: "flush-firewall", host }, lock("firewall")],
    [{ fault: "foreign-route", host, route: `${diverted} via ${router}`, replace: true }, lock("route")],
    [{ fault: "foreign-table", host, selector }, lock("rule")],
    [{ fault: "bridge-down", host }, lock("bridge")],
  ];
}
