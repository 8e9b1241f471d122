/** The catalogue of all faults. */
import type { ApiKind } from "../control-plane/api-server.ts";
import type { Lab } from "../lab.ts";
import { API_AWAY, API_COMPACT, type ApiAwayFault, type ApiCompactFault } from "./api-server.ts";
import { CLOCK, type ClockFault } from "./clock.ts";
import { DELAY, type DelayFault } from "./delay.ts";
import { DNS, type DnsFault, NAME, type NameFault } from "./dns.ts";
import type { FaultDefinition, Heal, ParameterSchema, TargetKind } from "./fault.ts";
import {
  DELETE_ROUTE,
  type DeleteRouteFault,
  FLUSH_FIREWALL,
  type FlushFirewallFault,
  FOREIGN_POLICY,
  FOREIGN_ROUTE,
  FOREIGN_RULE,
  type ForeignPolicyFault,
  type ForeignRouteFault,
  type ForeignRuleFault,
} from "./foreign.ts";
import {
  BLOCK,
  type BlockFault,
  DROP_FORWARDING,
  DROP_INVALID,
  type DropForwardingFault,
  type DropInvalidFault,
} from "./host-filters.ts";
import { ADDRESS, type AddressFault, KEY, type KeyFault } from "./identity.ts";
import {
  CUT,
  type CutFault,
  DELETE_LINK,
  type DeleteLinkFault,
  FLAP,
  type FlapFault,
  ISOLATE,
  type IsolateFault,
} from "./links.ts";
import { MTU, type MtuFault } from "./mtu.ts";
import {
  NAT_ADDRESS,
  NAT_FORGET,
  NAT_KIND,
  type NatAddressFault,
  type NatForgetFault,
  type NatKindFault,
} from "./nat.ts";
import {
  ANNOTATE_NODE,
  type AnnotateNodeFault,
  CORDON,
  type CordonFault,
  DELETE_NODE,
  type DeleteNodeFault,
  REPLACE_NODE,
  type ReplaceNodeFault,
} from "./node-object.ts";
import { DROP, type DropFault, LOSS, type LossFault } from "./packets.ts";
import {
  BUSY,
  type BusyFault,
  KILL,
  type KillFault,
  PAUSE,
  type PauseFault,
  POWER_OFF,
  type PowerOffFault,
  REBOOT,
  type RebootFault,
  STOP,
  type StopFault,
} from "./processes.ts";
import { JOIN, type JoinFault, REPLACE_AGENT, type ReplaceAgentFault } from "./rollout.ts";

/** A fault with its parameters, as written in a scenario file. */
export type FaultSpec =
  | KillFault
  | PauseFault
  | BusyFault
  | StopFault
  | RebootFault
  | PowerOffFault
  | CutFault
  | IsolateFault
  | FlapFault
  | DeleteLinkFault
  | DropFault
  | LossFault
  | DelayFault
  | MtuFault
  | DropForwardingFault
  | DropInvalidFault
  | BlockFault
  | ForeignRouteFault
  | DeleteRouteFault
  | ForeignRuleFault
  | ForeignPolicyFault
  | FlushFirewallFault
  | NatKindFault
  | NatForgetFault
  | NatAddressFault
  | NameFault
  | DnsFault
  | ClockFault
  | ApiAwayFault
  | ApiCompactFault
  | KeyFault
  | AddressFault
  | DeleteNodeFault
  | AnnotateNodeFault
  | CordonFault
  | ReplaceNodeFault
  | JoinFault
  | ReplaceAgentFault;

type FaultName = FaultSpec["fault"];

export const FAULTS: { readonly [Name in FaultName]: FaultDefinition<Extract<FaultSpec, { fault: Name }>> } =
  {
    kill: KILL,
    pause: PAUSE,
    busy: BUSY,
    stop: STOP,
    reboot: REBOOT,
    "power-off": POWER_OFF,
    cut: CUT,
    isolate: ISOLATE,
    flap: FLAP,
    "delete-link": DELETE_LINK,
    drop: DROP,
    loss: LOSS,
    delay: DELAY,
    mtu: MTU,
    "drop-forwarding": DROP_FORWARDING,
    "drop-invalid": DROP_INVALID,
    block: BLOCK,
    "foreign-route": FOREIGN_ROUTE,
    "delete-route": DELETE_ROUTE,
    "foreign-rule": FOREIGN_RULE,
    "foreign-policy": FOREIGN_POLICY,
    "flush-firewall": FLUSH_FIREWALL,
    "nat-kind": NAT_KIND,
    "nat-forget": NAT_FORGET,
    "nat-address": NAT_ADDRESS,
    name: NAME,
    dns: DNS,
    clock: CLOCK,
    "api-away": API_AWAY,
    "api-compact": API_COMPACT,
    key: KEY,
    address: ADDRESS,
    "delete-node": DELETE_NODE,
    "annotate-node": ANNOTATE_NODE,
    cordon: CORDON,
    "replace-node": REPLACE_NODE,
    join: JOIN,
    "replace-agent": REPLACE_AGENT,
  };

/**
 * Injects a fault. Resolves once it is in effect, with the function that heals it.
 * @param signal aborts the injection of a fault that is slow to start
 * @throws LabError if this machine or scenario does not support the fault; the lab is then unchanged
 */
export async function applyFault(lab: Lab, spec: FaultSpec, signal?: AbortSignal): Promise<Heal> {
  signal?.throwIfAborted();
  checkFault(spec);
  return definitionOf(spec).apply(lab, spec, signal);
}

/**
 * Checks that this machine supports a fault, without building a lab.
 * @param api the kind of API server that the lab will use
 * @throws LabError `missing`, naming the package, kernel option or API server that the fault needs
 */
export function checkFault(spec: FaultSpec, api?: ApiKind): void {
  definitionOf(spec).check?.(spec, api);
}

/** Returns a JSON schema (draft 2020-12) for each fault, in catalogue order. */
export function faultSchemas(): object[] {
  return Object.entries(FAULTS).map(([name, kind]) => ({
    type: "object",
    description: kind.description,
    properties: { fault: { const: name }, ...parameterSchemas(kind.parameters) },
    required: ["fault", ...kind.required],
    additionalProperties: false,
  }));
}

function parameterSchemas(parameters: Readonly<Record<string, ParameterSchema>>): object {
  return Object.fromEntries(
    Object.entries(parameters).map(([key, { target: _, ...schema }]) => [key, schema]),
  );
}

/** Returns the parameters of a fault that refer to a host or site, with the kind of target for each. */
export function faultTargets(fault: FaultName): ReadonlyMap<string, TargetKind> {
  const parameters: Readonly<Record<string, ParameterSchema>> = FAULTS[fault].parameters;
  return new Map(
    Object.entries(parameters).flatMap(([key, { target }]) =>
      target === undefined ? [] : [[key, target] as const],
    ),
  );
}

/** `FAULTS` pairs each name with its own kind, but the compiler loses that in an indexed access. */
function definitionOf<Spec extends FaultSpec>(spec: Spec): FaultDefinition<Spec> {
  return FAULTS[spec.fault] as unknown as FaultDefinition<Spec>;
}
