/** NATs that change, forget, or get another address; hosts that get another public address. */
import type { Lab } from "../lab.ts";
import { requireProgram } from "../preflight.ts";
import { NAT_KINDS, type Nat, type NatKind } from "../scenario/scenario.ts";
import { type FaultKind, type Heal, healOnce, NOTHING_TO_HEAL, type ParameterSchema } from "./fault.ts";

export interface NatKindFault {
  readonly fault: "nat-kind";
  readonly place: string;
  readonly kind: NatKind;
}

export interface NatForgetFault {
  readonly fault: "nat-forget";
  readonly place: string;
}

export interface NatAddressFault {
  readonly fault: "nat-address";
  readonly place: string;
  /** Public IPv4 address that nobody has. */
  readonly address: string;
}

const PLACE: ParameterSchema = {
  type: "string",
  names: "nat",
  description: "Name of the place, which has NAT.",
};

const checkConntrack = (): void => requireProgram("conntrack", "change a NAT while it works");

export const NAT_KIND: FaultKind<NatKindFault> = {
  about:
    "A place's NAT becomes one of another kind, as with a new router: mappings that were there are gone. Healing gives it the old kind, without mappings too.",
  lasts: true,
  parameters: {
    place: PLACE,
    kind: { type: "string", description: "What it becomes.", enum: NAT_KINDS },
  },
  required: ["place", "kind"],
  check: checkConntrack,
  apply: (lab, { place, kind }) => changeNat(lab, place, { kind }),
};

export const NAT_FORGET: FaultKind<NatForgetFault> = {
  about: "A place's NAT forgets all its mappings, as a router that starts anew.",
  lasts: false,
  parameters: { place: PLACE },
  required: ["place"],
  check: checkConntrack,
  apply: async (lab, { place }) => {
    await lab.underlay.setNat(place, lab.underlay.natOf(place));
    return NOTHING_TO_HEAL;
  },
};

export const NAT_ADDRESS: FaultKind<NatAddressFault> = {
  about:
    "A place's NAT gets another public address, as home routers do at night, and forgets its mappings. Healing gives it the old one.",
  lasts: true,
  parameters: {
    place: PLACE,
    address: { type: "string", description: "Public IPv4 address that nobody has, e.g. `198.51.100.99`." },
  },
  required: ["place", "address"],
  check: checkConntrack,
  apply: (lab, { place, address }) => changeNat(lab, place, { address }),
};

/** Healing puts back what this fault changed and leaves what others have changed meanwhile. */
async function changeNat(
  lab: Lab,
  place: string,
  change: Partial<Pick<Nat, "kind" | "address">>,
): Promise<Heal> {
  const before = lab.underlay.natOf(place);
  await lab.underlay.setNat(place, { ...before, ...change });
  return healOnce(async () => {
    const now = lab.underlay.natOf(place);
    const back = change.kind === undefined ? { address: before.address } : { kind: before.kind };
    await lab.underlay.setNat(place, { ...now, ...back });
  });
}
