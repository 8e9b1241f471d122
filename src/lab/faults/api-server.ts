/** API server outages. The lab's own requests bypass the network, so packet filters do not affect them. */
import { ControlPlane } from "../control-plane/control-plane.ts";
import { needsRealApiServer } from "../control-plane/fake/launch.ts";
import { LabError } from "../errors.ts";
import type { LabHost } from "../hosts/host.ts";
import type { Lab } from "../lab.ts";
import { type FaultDefinition, type Heal, healOnce, NOTHING_TO_HEAL } from "./fault.ts";
import { addTable, type FaultChain } from "./nftables.ts";

type OutageMode = (typeof OUTAGE_MODES)[number];

const OUTAGE_MODES = ["refused", "dropped", "frozen", "killed"] as const;

export interface ApiAwayFault {
  readonly fault: "api-away";
  /** @default "refused" */
  readonly how?: OutageMode | undefined;
}

export const API_AWAY: FaultDefinition<ApiAwayFault> = {
  description:
    "Makes the API server unavailable. Its objects are kept, and the lab can still change them unless the server is frozen or killed.",
  lasting: true,
  parameters: {
    how: {
      type: "string",
      description:
        "`refused`: connections are reset and refused; `dropped`: packets are dropped; `frozen`: connections stay open but get no response; `killed`: the process is killed, and healing restarts it (real API server only).",
      enum: OUTAGE_MODES,
      default: "refused",
    },
  },
  required: [],
  check: ({ how }, api) => {
    if (how === "killed" && api === "embedded") throw needsRealApiServer("kill the API server");
  },
  apply: async (lab, { how = "refused" }) => {
    const host = hostOf(lab);
    const { api } = lab.controlPlane;
    switch (how) {
      case "refused":
        return refuse(host);
      case "dropped":
        return drop(host);
      case "frozen": {
        const thaw = api.freeze();
        return healOnce(async () => thaw());
      }
      case "killed":
        await api.kill();
        return healOnce(() => api.start());
    }
  },
};

export interface ApiCompactFault {
  readonly fault: "api-compact";
}

export const API_COMPACT: FaultDefinition<ApiCompactFault> = {
  description:
    "Compacts etcd (real API server only). After the API server restarts, watches cannot resume from older resource versions.",
  lasting: false,
  parameters: {},
  required: [],
  check: (_, api) => {
    if (api === "embedded") throw needsRealApiServer("compact etcd");
  },
  apply: async (lab) => {
    hostOf(lab);
    await lab.controlPlane.api.compact();
    return NOTHING_TO_HEAL;
  },
};

const PORT = ControlPlane.PORT;

async function refuse(host: LabHost): Promise<Heal> {
  const heal = await filter(host, [
    {
      hook: "type filter hook input priority -300;",
      rules: [`iifname != "lo" tcp dport ${PORT} reject with tcp reset`],
    },
  ]);
  try {
    // Close idle connections too, so that watches notice immediately.
    await host.run(["ss", "--kill", "--numeric", "state", "connected", "sport", "=", `:${PORT}`]);
  } catch (error) {
    await heal();
    throw error;
  }
  return heal;
}

function drop(host: LabHost): Promise<Heal> {
  return filter(host, [
    { hook: "type filter hook input priority -300;", rules: [`iifname != "lo" tcp dport ${PORT} drop`] },
    { hook: "type filter hook output priority -300;", rules: [`oifname != "lo" tcp sport ${PORT} drop`] },
  ]);
}

function filter(host: LabHost, chains: readonly FaultChain[]): Promise<Heal> {
  return addTable(() => host.target, { family: "inet", chains });
}

function hostOf(lab: Lab): LabHost {
  const host = lab.hosts.find((candidate) => candidate.resolved.spec.role?.kind === "control-plane");
  if (host === undefined)
    throw new LabError("missing", "cannot find the API server: the lab has no control plane");
  return host;
}
