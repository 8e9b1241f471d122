/** The part of a join that turns the sharing of Services on or off. */
import type { Clock } from "../../runtime/index.ts";
import { shellQuote } from "../../text/index.ts";
import type { ServicesSpec } from "../api/types.ts";
import { servicesSpecOf } from "../services/sync/spec-backup.ts";
import { accountName, type ControllerAccount } from "./account.ts";
import type { DnsProblem } from "./coredns.ts";
import { dnsUndoSteps } from "./coredns-edit.ts";
import type { MemberEntry } from "./entries.ts";
import { type ClusterContext, JoinError, type MembershipStep } from "./members.ts";
import type { MeshState } from "./secrets.ts";
import { assertControllerCanShare, planServicesGrant } from "./service-grants.ts";
import {
  hasServicesGrant,
  importsRemovalStep,
  serviceRevocations,
  servicesReleaseStep,
} from "./service-removal.ts";
import { Deadline, hasPolicies } from "./steps.ts";

export interface ServicesInput {
  /** Undefined keeps the mesh's setting, as does an undefined retention. */
  readonly enabled?: boolean | undefined;
  readonly endpointRetentionSeconds?: number | undefined;
  /** When turning Services off: how long to wait for the controller, before deleting the imports directly. */
  readonly timeoutMs: number;
  readonly clock: Clock;
}

export interface ServicesPlan {
  /** The new `spec.services`, or undefined to leave it as it is. */
  readonly spec?: ServicesSpec | undefined;
  /** Grants run before the ClusterMesh is written, and revocations after it. */
  readonly grants: readonly MembershipStep[];
  readonly revocations: readonly MembershipStep[];
  readonly warnings: readonly string[];
  /** What each cluster's DNS still lacks, or undefined if its CoreDNS was not found. Empty without Services. */
  readonly dns: ReadonlyMap<string, readonly DnsProblem[] | undefined>;
}

const NO_CHANGE: ServicesPlan = { grants: [], revocations: [], warnings: [], dns: new Map() };

type JoinState = MeshState & {
  readonly others: readonly ClusterContext[];
  readonly controller: ControllerAccount;
  readonly services?: ServicesInput | undefined;
  readonly editsDns?: boolean | undefined;
};

/** Whether the mesh shares Services after the join. */
export function sharesServices({ services, current }: Pick<JoinState, "services" | "current">): boolean {
  return services?.enabled ?? (current && servicesSpecOf(current))?.enabled ?? false;
}

/** Changes nothing, and makes no request for a mesh without Services. @throws JoinError, KubeError */
export async function planServices(
  state: JoinState,
  entries: readonly MemberEntry[],
  signal?: AbortSignal,
): Promise<ServicesPlan> {
  const { services } = state;
  if (sharesServices(state)) return planSharing(state, entries, signal);
  if (state.editsDns)
    throw new JoinError("NotInstalled", "cannot change CoreDNS: Services are off; give --services");
  if (services?.endpointRetentionSeconds !== undefined)
    throw new JoinError(
      "NotInstalled",
      "cannot set the endpoint retention: Services are off; give --services",
    );
  return services?.enabled === false ? planStop(state, new Deadline(services), signal) : NO_CHANGE;
}

async function planSharing(
  state: JoinState,
  entries: readonly MemberEntry[],
  signal?: AbortSignal,
): Promise<ServicesPlan> {
  const { hub, others, account, controller, current, services } = state;
  await assertControllerCanShare(state, signal);
  const grants: MembershipStep[] = [];
  const warnings: string[] = [];
  const dns = new Map<string, readonly DnsProblem[] | undefined>();
  for (const { name, entry } of entries) {
    const member = others.find((other) => other.name === name) ?? hub;
    const grantee =
      member === hub ? controller : { namespace: account.namespace, name: accountName(account.mesh) };
    const grant = await planServicesGrant(member, entry, state, grantee, signal).catch((error) => {
      // Without the flag, the user wants the Peers or a new token, which do not depend on Services.
      if (!(error instanceof JoinError) || services?.enabled) throw error;
      warnings.push(error.message);
    });
    if (grant === undefined) continue;
    grants.push(...grant.steps);
    dns.set(name, grant.dns);
    if (!(await hasPolicies(member, signal)))
      warnings.push(
        `without admission policies, the hub can change or delete any Service and EndpointSlice in ${name}, and so redirect its traffic`,
      );
  }
  const existing = current && servicesSpecOf(current);
  if (existing?.enabled !== true) warnings.push(...omittedWarnings(state, "cannot share Services"));
  const endpointRetentionSeconds = services?.endpointRetentionSeconds ?? existing?.endpointRetentionSeconds;
  return { spec: { enabled: true, endpointRetentionSeconds }, grants, revocations: [], warnings, dns };
}

async function planStop(state: JoinState, deadline: Deadline, signal?: AbortSignal): Promise<ServicesPlan> {
  const { hub, others, account, current } = state;
  const existing = current && servicesSpecOf(current);
  const members: ClusterContext[] = [];
  for (const member of [hub, ...others])
    if (existing?.enabled || (await hasServicesGrant(member, account, signal))) members.push(member);
  const dnsSteps = await Promise.all(members.map((member) => dnsUndoSteps(member, signal)));
  return {
    ...NO_CHANGE,
    spec: existing && { ...existing, enabled: false },
    revocations: [
      ...dnsSteps.flat(),
      ...members.map((member) => importsRemovalStep(member, account, deadline)),
      ...(members.length === 0
        ? []
        : [
            servicesReleaseStep(
              state,
              members.map(({ name }) => name),
              deadline,
            ),
          ]),
      ...members.flatMap((member) => serviceRevocations(member, account)),
    ],
    warnings: existing?.enabled ? omittedWarnings(state, "keeps the hub's permissions for Services") : [],
  };
}

/** The setting applies to the whole mesh, but kgctl reaches only the clusters on its command line. */
function omittedWarnings({ hub, others, current }: JoinState, consequence: string): string[] {
  const named = new Set([hub, ...others].map(({ name }) => name));
  return (current?.spec?.clusters ?? [])
    .filter(({ name }) => !named.has(name))
    .map(
      ({ name }) => `${name} ${consequence} until you run this command with --context ${shellQuote(name)}`,
    );
}
