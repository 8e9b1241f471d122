/** Draws what other programs and administrators do to a host. No draw knows whether it will break traffic. */

import { Dice } from "../../property/dice.ts";

export const KINDS = ["route", "rule", "address", "link", "sysctl", "firewall"] as const;

export interface DisturbedNode {
  readonly name: string;
  readonly podCIDR: string;
  readonly pod: string;
}

export interface Disturbance {
  readonly kind: (typeof KINDS)[number];
  readonly node: string;
  /** Shell scripts. The host has a bridge `other0` with 172.31.0.1/24, whose neighbour 172.31.0.2 does not exist. */
  readonly apply: string;
  readonly undo: string;
}

type Pick = <T>(items: readonly T[]) => T;

interface Draw {
  readonly pick: Pick;
  readonly own: DisturbedNode;
  readonly other: DisturbedNode;
  /** Sometimes the mesh's, and sometimes not. */
  readonly prefix: string;
}

/** The name of the host's end of its pod's link. */
const VETH = "$(ip -o link show type veth | grep -oE 'veth[0-9a-f]{8}')";

const TARGETS = ["blackhole %", "unreachable %", "prohibit %", "% via 172.31.0.2", "% dev other0"];

function reversible(add: string): [string, string] {
  return [add, add.replaceAll(" add ", " del ")];
}

const GENERATORS: Record<Disturbance["kind"], (draw: Draw) => [apply: string, undo: string]> = {
  route: ({ pick, prefix }) => reversible(`ip route add ${pick(TARGETS).replace("%", prefix)} proto static`),
  rule({ pick, own, prefix }) {
    const selector = pick([
      `to ${prefix}`,
      `from ${own.podCIDR}`,
      "iif kube-bridge",
      `from ${own.pod} to ${prefix}`,
    ]);
    const rule = `ip rule add priority ${pick([1, 100, 20_000, 40_000])} ${selector}`;
    const route = `ip route add ${pick(TARGETS).replace("%", pick(["default", prefix]))} table 77`;
    const mark = `nft 'table ip other { chain c { type filter hook prerouting priority -150; iifname "kube-bridge" meta mark set 7; }; }'`;
    const byMark = reversible(`ip rule add priority 100 fwmark 7 lookup 77; ${route}`);
    return pick([
      reversible(`${rule} ${pick(["blackhole", "prohibit", "unreachable"])}`),
      reversible(`${rule} lookup 77; ${route}`),
      [`${mark}; ${byMark[0]}`, `nft delete table ip other; ${byMark[1]}`],
    ]);
  },
  address({ pick, own, other }) {
    const pod = pick([own, other, other]).pod;
    const address = pick([
      `${pod}/32`,
      `${pod.replace(/\d+$/, "9")}/28`,
      `10.4.0.${pick([1, 2])}/24`,
      "10.88.0.1/16",
    ]);
    return reversible(`ip address add ${address} dev other0`);
  },
  link({ pick, own }) {
    const link = pick(["kube-bridge", VETH, VETH, "other0", "kilo0"]);
    const gateway = own.podCIDR.replace(/0\/24$/, "1/24");
    return pick([
      [`ip link set ${link} down`, link === "kilo0" ? "true" : `ip link set ${link} up`],
      [`ip link set ${link} down`, link === "kilo0" ? "true" : `ip link set ${link} up`],
      [`ip link set ${VETH} nomaster`, `ip link set ${VETH} master kube-bridge`],
      [`ip address del ${gateway} dev kube-bridge`, `ip address add ${gateway} dev kube-bridge`],
    ]);
  },
  sysctl({ pick }) {
    const [name, value] = pick([
      ["ip_forward", 0],
      ["conf.kube-bridge.forwarding", 0],
      ["conf.kilo0.forwarding", 0],
      ["conf.$(ip -o route get 10.255.255.1 | grep -oP 'dev \\K\\S+').forwarding", 0],
      ["conf.all.rp_filter", 1],
      ["icmp_echo_ignore_all", 1],
      ["ip_no_pmtu_disc", 1],
    ] as const);
    const key = `net.ipv4.${name}`;
    return [`sysctl -n ${key} >/run/saved; sysctl -w ${key}=${value}`, `sysctl -w ${key}=$(cat /run/saved)`];
  },
  firewall({ pick, own, prefix }) {
    const hook = pick(["prerouting", "forward", "forward", "postrouting"]);
    const link = hook === "postrouting" ? "oifname" : "iifname";
    const match = pick([
      `ip daddr ${prefix}`,
      `ip saddr ${prefix}`,
      `${link} "kube-bridge"`,
      `ip saddr ${own.pod}`,
    ]);
    const rule = `${match} ${pick(["", "meta l4proto icmp", "meta length < 2000"])} drop`;
    const chain = `chain c { type filter hook ${hook} priority ${pick([-300, 0, 10])}; ${rule}; }`;
    return [`nft 'table ip other { ${chain}; }'`, "nft delete table ip other"];
  },
};

/** The kinds take turns. */
export function drawDisturbance(seed: number, nodes: readonly DisturbedNode[]): Disturbance {
  const dice = new Dice(seed);
  const pick: Pick = (items) => dice.pick(items);
  const kind = KINDS[seed % KINDS.length] ?? "route";
  const own = pick(nodes);
  const other = pick(nodes.filter((node) => node !== own));
  const prefix = pick([
    `${other.pod}/32`,
    `${own.pod}/32`,
    other.podCIDR.replace("/24", "/25"),
    other.podCIDR.replace("/24", "/26"),
    other.podCIDR.replace("0/24", "128/25"),
    "10.244.0.0/16",
    "192.0.2.0/24",
  ]);
  const [apply, undo] = GENERATORS[kind]({ pick, own, other, prefix });
  return { kind, node: own.name, apply, undo };
}
