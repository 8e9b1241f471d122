/** Faults in which a host itself discards packets, through its firewall or because it does not forward. */
import type { Lab } from "../lab.ts";
import { type FaultDefinition, type Heal, HOST, healOnce } from "./fault.ts";
import { addTable, type FaultChain } from "./nftables.ts";

export interface DropForwardingFault {
  readonly fault: "drop-forwarding";
  readonly host: string;
  /** @default "firewall" */
  readonly how?: "firewall" | "sysctl" | undefined;
}

export interface DropInvalidFault {
  readonly fault: "drop-invalid";
  readonly host: string;
}

export interface BlockFault {
  readonly fault: "block";
  readonly host: string;
  /** An nftables expression. */
  readonly match: string;
}

export const DROP_FORWARDING: FaultDefinition<DropForwardingFault> = {
  description: "Drops all packets that a host forwards. The host's own traffic is unaffected.",
  lasting: true,
  parameters: {
    host: HOST,
    how: {
      type: "string",
      description:
        "`firewall`: a forward chain drops them; `sysctl`: net.ipv4.ip_forward is set to 0, which the agent may undo.",
      enum: ["firewall", "sysctl"],
      default: "firewall",
    },
  },
  required: ["host"],
  apply: async (lab, { host, how = "firewall" }) => {
    // This priority runs first on the hook, so other chains cannot affect the result.
    if (how === "firewall")
      return filter(lab, host, [{ hook: "type filter hook forward priority -500; policy drop;", rules: [] }]);
    const setForwarding = async (value: number): Promise<void> =>
      void (await lab.host(host).run(["sh", "-c", `echo ${value} >/proc/sys/net/ipv4/ip_forward`]));
    await setForwarding(0);
    return healOnce(() => setForwarding(1));
  },
};

export const DROP_INVALID: FaultDefinition<DropInvalidFault> = {
  description:
    "Drops forwarded packets that connection tracking considers invalid, as kube-proxy's rule in KUBE-FORWARD does.",
  lasting: true,
  parameters: { host: HOST },
  required: ["host"],
  apply: (lab, { host }) =>
    filter(lab, host, [
      { hook: "type filter hook forward priority filter;", rules: ["ct state invalid counter drop"] },
    ]),
};

export const BLOCK: FaultDefinition<BlockFault> = {
  description: "Drops matching packets that are addressed to a host, as a host firewall does.",
  lasting: true,
  parameters: {
    host: HOST,
    match: {
      type: "string",
      description: "An nftables expression, e.g. `icmp type echo-request` or `udp dport 1108`.",
    },
  },
  required: ["host", "match"],
  apply: (lab, { host, match }) =>
    filter(lab, host, [{ hook: "type filter hook input priority filter;", rules: [`${match} drop`] }]),
};

function filter(lab: Lab, host: string, chains: readonly FaultChain[]): Promise<Heal> {
  return addTable(() => lab.host(host).target, { family: "inet", chains });
}
