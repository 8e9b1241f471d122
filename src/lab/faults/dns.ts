/** DNS faults: changed records, and a name server that is slow or failing. */

import { parseAddress } from "../../ip/index.ts";
import { LabError } from "../errors.ts";
import { DNS_MODES, type DnsMode } from "../network/dns/responder.ts";
import { type FaultDefinition, healOnce } from "./fault.ts";

export interface NameFault {
  readonly fault: "name";
  readonly name: string;
  /** Successive queries cycle through these address lists. An empty list means NXDOMAIN. */
  readonly answers: readonly (readonly string[])[];
}

export interface DnsFault {
  readonly fault: "dns";
  /** @default "well", which answers normally */
  readonly how?: DnsMode | undefined;
  /** Response delay. @default 0 */
  readonly milliseconds?: number | undefined;
}

export const NAME: FaultDefinition<NameFault> = {
  description:
    "Sets the addresses that a name resolves to on all hosts. Healing restores the previous records.",
  lasting: true,
  parameters: {
    name: { type: "string", description: "The name, e.g. `home.example`." },
    answers: {
      type: "array",
      description:
        "Lists of addresses that successive queries cycle through. An empty list means that the name does not exist.",
      items: { type: "array", items: { type: "string" } },
      minItems: 1,
    },
  },
  required: ["name", "answers"],
  apply: async (lab, { name, answers }) => {
    const bad = answers.flat().find((address) => parseAddress(address) === undefined);
    if (bad !== undefined)
      throw new LabError("scenario", `cannot resolve ${name} to ${bad}: not an IP address`);
    const server = await lab.nameServer();
    const key = name.toLowerCase().replace(/\.$/, "");
    const before = server.zone.names[key];
    server.change({ names: { ...server.zone.names, [key]: answers } });
    return healOnce(async () => {
      const { [key]: _, ...others } = server.zone.names;
      server.change({ names: before === undefined ? others : { ...others, [key]: before } });
    });
  },
};

export const DNS: FaultDefinition<DnsFault> = {
  description:
    "Makes the name server of all hosts refuse queries, fail, stop responding or respond slowly. Healing restores it.",
  lasting: true,
  parameters: {
    how: {
      type: "string",
      description: "How the server responds. `well` answers normally, for use with `milliseconds`.",
      enum: DNS_MODES,
      default: "well",
    },
    milliseconds: {
      type: "integer",
      description: "The delay of each response.",
      default: 0,
      minimum: 0,
      maximum: 60_000,
    },
  },
  required: [],
  apply: async (lab, { how = "well", milliseconds = 0 }) => {
    const server = await lab.nameServer();
    const { mode, delayMs } = server.zone;
    server.change({ mode: how, delayMs: milliseconds });
    return healOnce(async () => server.change({ mode, delayMs }));
  },
};
