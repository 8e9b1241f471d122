/** The steps that apply or remove one object, and the deadline for steps that wait for the controller. */
import { ignoreNotFound, StatusError } from "../../kube/index.ts";
import { type Clock, sleep } from "../../runtime/index.ts";
import type { ManagedObject } from "./account.ts";
import {
  applyObject,
  assertNotForeign,
  describeObject,
  objectExists,
  removeObject,
} from "./managed-objects.ts";
import type { ClusterContext, MembershipStep } from "./members.ts";
import { ADMISSION_POLICIES } from "./resources.ts";

export function applyStep({ name, client }: ClusterContext, object: ManagedObject): MembershipStep {
  return {
    text: `${name}: ${describeObject(object)}${object.purpose === undefined ? "" : `, ${object.purpose}`}`,
    creates: { cluster: name, ...object },
    run: async (signal) => {
      await applyObject(client, object, signal);
      return undefined;
    },
  };
}

export async function policySteps(
  member: ClusterContext,
  objects: readonly ManagedObject[],
  signal?: AbortSignal,
): Promise<readonly MembershipStep[]> {
  if (!(await hasPolicies(member, signal))) return [];
  for (const object of objects) await assertNotForeign(member.client, member.name, object, signal);
  return objects.map((object) => policyStep(member, object));
}

/** Kubernetes 1.30 has admission policies but no CIDR library in CEL, so the network policy is skipped. */
function policyStep(member: ClusterContext, object: ManagedObject): MembershipStep {
  const step = applyStep(member, object);
  const unlessTooOld = (error: unknown) => {
    const isTooOld = error instanceof StatusError && error.status === 422 && error.message.includes("isCIDR");
    if (!isTooOld) throw error;
    return "skipped, because Kubernetes before 1.31 cannot parse CIDRs in a policy; only kg enforces the accepted networks";
  };
  return { ...step, run: (signal) => step.run(signal).catch(unlessTooOld) };
}

export async function hasPolicies({ client }: ClusterContext, signal?: AbortSignal): Promise<boolean> {
  const page = await client.listPage(ADMISSION_POLICIES, { limit: 1, signal }).catch(ignoreNotFound);
  return page !== undefined;
}

export interface Removal extends MembershipStep {
  readonly isNeeded: (signal?: AbortSignal) => Promise<boolean>;
}

export function removals({ name, client }: ClusterContext, objects: readonly ManagedObject[]): Removal[] {
  return objects.map((object) => ({
    isNeeded: (signal) => objectExists(client, object, signal),
    text: `${name}: remove ${describeObject(object)}`,
    run: async (signal) => {
      const isRemoved = await removeObject(client, object, signal).catch(ignoreNotFound);
      return isRemoved ? undefined : "not found, or not created by this hub's join";
    },
  }));
}

const POLL_MS = 500;

/** One deadline for all steps, so that a controller that is down is waited for only once. */
export class Deadline {
  readonly #clock: Clock;
  readonly #milliseconds: number;
  #expiresAt: number | undefined;

  constructor({ clock, timeoutMs }: { readonly clock: Clock; readonly timeoutMs: number }) {
    this.#clock = clock;
    this.#milliseconds = timeoutMs;
  }

  /** Polls until the list is empty or the deadline has passed, and resolves to the last list. */
  async waitUntilEmpty<T>(poll: () => Promise<readonly T[]>, signal?: AbortSignal): Promise<readonly T[]> {
    this.#expiresAt ??= this.#clock.elapsed() + this.#milliseconds;
    for (;;) {
      const leftover = await poll();
      if (leftover.length === 0 || this.#clock.elapsed() >= this.#expiresAt) return leftover;
      await sleep(this.#clock, POLL_MS, signal);
    }
  }
}
