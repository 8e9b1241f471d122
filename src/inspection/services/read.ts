/** Reads multi-cluster Services from one cluster, with whatever permissions the user has. */
import {
  ENDPOINT_SLICES,
  isDerivedName,
  MCS_GROUP,
  SERVICE_EXPORTS,
  SERVICE_IMPORTS,
  SERVICE_LABELS,
  SERVICES,
} from "../../clustermesh/index.ts";
import {
  isForbidden,
  isNotFound,
  type KubeClient,
  type KubeError,
  type Resource,
  type SelectOptions,
} from "../../kube/index.ts";
import { systemClock as clock, InputError, sleep } from "../../runtime/index.ts";
import { type ServiceObjects, type ServiceSummary, summarizeServices } from "./summary.ts";

const PAGE_SIZE = 500;
const POLL_MS = 250;

export interface Scope {
  /** Undefined for all namespaces. */
  readonly namespace?: string | undefined;
  readonly name?: string | undefined;
}

export interface ServiceListing {
  readonly services: readonly ServiceSummary[];
  /** The list requests that the API server forbade. Summary fields that depend on them are null. */
  readonly denials: readonly KubeError[];
}

/** @throws InputError without the CRDs; KubeError, also if neither exports nor imports may be listed */
export async function readServices(client: KubeClient, { namespace, name }: Scope): Promise<ServiceListing> {
  const denials: KubeError[] = [];
  const list = (resource: Resource, selectors: SelectOptions) =>
    client.list(resource, { namespace, limit: PAGE_SIZE, ...selectors }).then(
      ({ items }) => items,
      (error) => (isForbidden(error) ? void denials.push(error) : explainMissingCrds(error)),
    );
  const byName = { fieldSelector: name && `metadata.name=${name}` };
  const exports = await list(SERVICE_EXPORTS, byName);
  const imports = await list(SERVICE_IMPORTS, byName);
  if (exports === undefined && imports === undefined) throw denials[0];
  const labelSelector = `${SERVICE_LABELS.mesh},${SERVICE_LABELS.importName}${name ? `=${name}` : ""}`;
  const slices = imports?.length ? await list(ENDPOINT_SLICES, { labelSelector }) : [];
  return { services: summarizeServices({ exports, imports, slices } as ServiceObjects), denials };
}

/** Polls one Service until `isDone` holds or the time is up. Returns the last listing. */
export async function waitForService(
  client: KubeClient,
  scope: Scope,
  timeoutMs: number,
  isDone: (service: ServiceSummary | undefined) => boolean,
): Promise<ServiceListing> {
  const deadline = clock.elapsed() + timeoutMs;
  for (;;) {
    const listing = await readServices(client, scope);
    const left = deadline - clock.elapsed();
    if (isDone(listing.services[0]) || left <= 0) return listing;
    await sleep(clock, Math.min(POLL_MS, left));
  }
}

/** For shell completion and suggestions. */
export async function serviceNames(
  client: KubeClient,
  kind: "services" | "service-exports",
  namespace: string | undefined,
  signal?: AbortSignal,
): Promise<string[]> {
  const options = { namespace: namespaceOf({ namespace }, client), limit: 0, signal };
  const { items } = await client.list(kind === "services" ? SERVICES : SERVICE_EXPORTS, options);
  return items.map(({ metadata }) => metadata.name).filter((name) => !isDerivedName(name));
}

/** For a list or a create, where 404 cannot refer to one object. */
export function explainMissingCrds(error: unknown): never {
  if (!isNotFound(error)) throw error;
  throw new InputError(
    `this cluster does not serve the Multi-Cluster Services API (${MCS_GROUP}/${SERVICE_EXPORTS.version}); run kgctl clustermesh join with --services, or choose another --context`,
  );
}

export function namespaceOf(values: { readonly namespace?: string | undefined }, client: KubeClient): string {
  return values.namespace ?? (client.config.namespace || "default");
}
