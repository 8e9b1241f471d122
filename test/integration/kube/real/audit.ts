/** What an API server was asked for, by its audit log (audit.k8s.io/v1), held against what was granted. */
import { readFileSync } from "node:fs";
import type { Access } from "../../../../src/api/index.ts";

/** An event of the audit log, as far as it is looked at. */
export interface AuditEvent {
  readonly user: { readonly username: string };
  readonly verb: string;
  readonly objectRef?: {
    readonly resource: string;
    readonly subresource?: string;
    readonly apiGroup?: string;
    readonly namespace?: string;
  };
  readonly annotations?: Readonly<Record<string, string>>;
  readonly requestURI: string;
}

export function readAudit(file: string): AuditEvent[] {
  const lines = readFileSync(file, "utf8").split("\n");
  // The last line may be half written.
  return lines.slice(0, -1).map((line) => JSON.parse(line) as AuditEvent);
}

/** What is granted and was never asked for. */
export function unusedGrants(access: readonly Access[], events: readonly AuditEvent[]): string[] {
  const used = new Set(events.flatMap(namesOf));
  return access.flatMap(grantsOf).filter((name) => !used.has(name));
}

/** Calls that nobody had granted. */
export function refusedCalls(events: readonly AuditEvent[]): string[] {
  return events
    .filter((event) => event.annotations?.["authorization.k8s.io/decision"] === "forbid")
    .map(({ verb, requestURI }) => `${verb} ${requestURI}`);
}

/** `patch leases.coordination.k8s.io in kube-system`, one for each verb and resource. */
function grantsOf({ namespace, rules }: Access): string[] {
  const place = namespace === undefined ? "" : ` in ${namespace}`;
  return rules.flatMap(({ apiGroups, resources, verbs }) =>
    apiGroups.flatMap((group) =>
      resources.flatMap((resource) => verbs.map((verb) => `${verb} ${nameOf(resource, group)}${place}`)),
    ),
  );
}

/** Who may do something everywhere may do it in each namespace. */
function namesOf({ verb, objectRef }: AuditEvent): string[] {
  if (objectRef === undefined) return [];
  const { resource, subresource, apiGroup = "", namespace } = objectRef;
  const whole = subresource === undefined ? resource : `${resource}/${subresource}`;
  const everywhere = `${verb} ${nameOf(whole, apiGroup)}`;
  return namespace === undefined ? [everywhere] : [everywhere, `${everywhere} in ${namespace}`];
}

function nameOf(resource: string, group: string): string {
  return group === "" ? resource : `${resource}.${group}`;
}
