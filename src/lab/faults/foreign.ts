/** Interference from other software on a host: foreign routes, policy rules and firewall changes. */
import { run } from "../hosts/command.ts";
import type { Lab } from "../lab.ts";
import { requireProgram } from "../preflight.ts";
import { type FaultDefinition, type Heal, HOST, healOnce, NOTHING_TO_HEAL } from "./fault.ts";
import { addTable } from "./nftables.ts";

export interface ForeignRouteFault {
  readonly fault: "foreign-route";
  readonly host: string;
  readonly route: string;
  readonly replace?: boolean | undefined;
}

export interface DeleteRouteFault {
  readonly fault: "delete-route";
  readonly host: string;
  readonly route: string;
}

export interface ForeignRuleFault {
  readonly fault: "foreign-rule";
  readonly host: string;
  readonly rule: string;
}

export interface ForeignPolicyFault {
  readonly fault: "foreign-policy";
  readonly host: string;
  readonly iptables?: "nft" | "legacy" | undefined;
}

export interface FlushFirewallFault {
  readonly fault: "flush-firewall";
  readonly host: string;
}

export const FOREIGN_ROUTE: FaultDefinition<ForeignRouteFault> = {
  description:
    "Adds a foreign route on a host, for example one that conflicts with a mesh route. Healing deletes it.",
  lasting: true,
  parameters: {
    host: HOST,
    route: {
      type: "string",
      description: "Arguments for `ip route add`, e.g. `10.244.2.0/25 via 10.1.0.1 dev eth1`.",
    },
    replace: {
      type: "boolean",
      description:
        "Replace a route with the same destination and metric. Healing does not restore that route.",
      default: false,
    },
  },
  required: ["host", "route"],
  apply: (lab, { host, route, replace = false }) =>
    addAndDelete(lab, host, ["route", replace ? "replace" : "add"], route),
};

export const DELETE_ROUTE: FaultDefinition<DeleteRouteFault> = {
  description: "Deletes a route on a host, as a network manager does with routes that it does not know.",
  lasting: false,
  parameters: {
    host: HOST,
    route: { type: "string", description: "Arguments for `ip route del`, e.g. `10.244.2.0/24`." },
  },
  required: ["host", "route"],
  apply: async (lab, { host, route }) => {
    await lab.host(host).run(["ip", "route", "del", ...splitArguments(route)]);
    return NOTHING_TO_HEAL;
  },
};

export const FOREIGN_RULE: FaultDefinition<ForeignRuleFault> = {
  description: "Adds a foreign routing policy rule on a host. Healing deletes it.",
  lasting: true,
  parameters: {
    host: HOST,
    rule: {
      type: "string",
      description: "Arguments for `ip rule add`, e.g. `to 10.244.0.0/16 lookup 77 priority 10`.",
    },
  },
  required: ["host", "rule"],
  apply: (lab, { host, rule }) => addAndDelete(lab, host, ["rule", "add"], rule),
};

export const FOREIGN_POLICY: FaultDefinition<ForeignPolicyFault> = {
  description:
    "Adds a forward chain with policy drop at the standard filter priority on a host, as container engines do.",
  lasting: true,
  parameters: {
    host: HOST,
    iptables: {
      type: "string",
      enum: ["nft", "legacy"],
      description: "Set the policy of this iptables backend's FORWARD chain instead, as Docker does.",
    },
  },
  required: ["host"],
  check: ({ iptables }) => iptables && requireProgram("iptables", "set a FORWARD policy"),
  apply: async (lab, { host, iptables }) => {
    if (iptables === undefined)
      return addTable(() => lab.host(host).target, {
        family: "ip",
        chains: [{ hook: "type filter hook forward priority filter; policy drop;", rules: [] }],
      });
    const setPolicy = async (policy: string): Promise<void> =>
      void (await lab.host(host).run([`iptables-${iptables}`, "-w", "-P", "FORWARD", policy]));
    await setPolicy("DROP");
    return healOnce(() => setPolicy("ACCEPT"));
  },
};

export const FLUSH_FIREWALL: FaultDefinition<FlushFirewallFault> = {
  description: "Flushes all firewall rules of a host, as some firewall services do when they start.",
  lasting: false,
  parameters: { host: HOST },
  required: ["host"],
  apply: async (lab, { host }) => {
    await lab.host(host).run(["nft", "flush", "ruleset"]);
    return NOTHING_TO_HEAL;
  },
};

/** Healing tolerates a missing entry: a reboot, a link deletion or a clean-up may have removed it. */
async function addAndDelete(
  lab: Lab,
  host: string,
  [object, command]: readonly [string, string],
  text: string,
): Promise<Heal> {
  const { target } = lab.host(host);
  await run(target, ["ip", object, command, ...splitArguments(text)]);
  return healOnce(async () => {
    await lab.host(host).execute(["ip", object, "del", ...splitArguments(text)]);
  });
}

function splitArguments(text: string): string[] {
  return text.trim().split(/\s+/);
}
