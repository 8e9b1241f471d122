/** Combines a cluster's ServiceExports, ServiceImports and imported EndpointSlices by Service. Pure. */
import {
  CLUSTERSET_DOMAIN,
  type Condition,
  type EndpointSliceObject,
  type ImportType,
  SERVICE_CONDITIONS,
  SERVICE_LABELS,
  type ServiceExportObject,
  type ServiceImportObject,
} from "../../clustermesh/index.ts";
import type { KubeObject } from "../../kube/index.ts";
import { compareBytes } from "../../mesh/index.ts";
import { groupBy, SERVICE_STATES, type ServiceProblem } from "../../status/doctor/index.ts";

/** A kind is undefined if the user may not list it. */
export interface ServiceObjects {
  readonly exports: readonly ServiceExportObject[] | undefined;
  readonly imports: readonly ServiceImportObject[] | undefined;
  readonly slices: readonly EndpointSliceObject[] | undefined;
}

/** As `-o json` prints it. docs/reference/services.md describes the fields. */
export interface ServiceSummary {
  readonly namespace: string;
  readonly name: string;
  readonly dnsName: string;
  readonly createdAt: string | null;
  readonly exported: boolean | null;
  readonly imported: boolean | null;
  readonly clusterMesh: string | null;
  readonly type: ImportType | null;
  readonly ips: readonly string[];
  readonly ports: readonly {
    readonly name: string | null;
    readonly protocol: string;
    readonly port: number;
  }[];
  readonly clusters: readonly { readonly name: string; readonly readyEndpoints: number | null }[];
  readonly state: ServiceProblem["state"] | "Ready" | "Unmanaged";
  /** The worst comes first, and gives the state. */
  readonly problems: readonly ServiceProblem[];
}

/** Sorted by namespace and name. */
export function summarizeServices(objects: ServiceObjects): ServiceSummary[] {
  const byKey = <T extends KubeObject>(items: readonly T[] = []) =>
    new Map(items.map((item) => [keyOf(item), item]));
  const [exports, imports] = [byKey(objects.exports), byKey(objects.imports)];
  const sliceKey = (slice: KubeObject) => keyOf(slice, slice.metadata.labels?.[SERVICE_LABELS.importName]);
  const slices = new Map(groupBy(objects.slices ?? [], sliceKey).map((group) => [sliceKey(group[0]), group]));
  return [...new Map<string, KubeObject>([...imports, ...exports])]
    .sort(([a], [b]) => compareBytes(a, b))
    .map(([key, { metadata }]) =>
      summarize(
        metadata,
        objects.exports && (exports.get(key) ?? null),
        objects.imports && (imports.get(key) ?? null),
        objects.slices && (slices.get(key) ?? []),
      ),
    );
}

export function dnsNameOf(namespace: string, name: string): string {
  return `${name}.${namespace}.svc.${CLUSTERSET_DOMAIN}`;
}

/** A space sorts before every character of a namespace. */
function keyOf({ metadata }: KubeObject, name = metadata.name): string {
  return `${metadata.namespace} ${name}`;
}

/** The export or import is null if it does not exist, and undefined if it could not be listed. */
function summarize(
  { namespace = "", name, creationTimestamp }: KubeObject["metadata"],
  exported: ServiceExportObject | null | undefined,
  imported: ServiceImportObject | null | undefined,
  slices: readonly EndpointSliceObject[] | undefined,
): ServiceSummary {
  const clusterMesh = imported?.metadata.labels?.[SERVICE_LABELS.mesh] ?? null;
  const isUnmanaged = Boolean(imported) && clusterMesh === null;
  const clusters = (imported?.status?.clusters ?? []).map(({ cluster }) => ({
    name: cluster,
    readyEndpoints: slices === undefined || isUnmanaged ? null : countReady(slices, cluster),
  }));
  const problems = [
    ...(exported ? exportProblems(exported) : []),
    ...(imported && !isUnmanaged ? importProblems(imported, clusters) : []),
  ];
  if (imported === null && !problems.some(({ state }) => preventsExport(state)))
    problems.push(problem("Pending", "NoImport", "the controller has not created the ServiceImport"));
  problems.sort((a, b) => SERVICE_STATES.indexOf(a.state) - SERVICE_STATES.indexOf(b.state));
  return {
    namespace,
    name,
    dnsName: dnsNameOf(namespace, name),
    createdAt: creationTimestamp ?? null,
    exported: exported === undefined ? null : exported !== null,
    imported: imported === undefined ? null : imported !== null,
    clusterMesh,
    type: imported?.spec?.type ?? null,
    ips: imported?.spec?.ips ?? [],
    ports: (imported?.spec?.ports ?? []).map(({ name, protocol = "TCP", port }) => ({
      name: name || null,
      protocol,
      port,
    })),
    clusters,
    state: problems[0]?.state ?? (isUnmanaged ? "Unmanaged" : "Ready"),
    problems: groupBy(problems, ({ message }) => message).map(([first]) => first),
  };
}

/** In the other states, the export has taken effect. */
export function preventsExport(state: ServiceSummary["state"]): boolean {
  return state === "Invalid" || state === "Failed" || state === "Pending";
}

function exportProblems(object: ServiceExportObject): ServiceProblem[] {
  const valid = currentCondition(object, SERVICE_CONDITIONS.valid);
  if (valid?.status === "False") return [problem("Invalid", valid.reason, valid.message)];
  const ready = currentCondition(object, SERVICE_CONDITIONS.ready);
  if (ready === undefined)
    return [problem("Pending", "NotProcessed", "no controller has processed the ServiceExport")];
  const conflict = currentCondition(object, SERVICE_CONDITIONS.conflict);
  return [
    ...readyProblems(ready),
    ...(conflict?.status === "True" ? [problem("Conflict", conflict.reason, conflict.message)] : []),
  ];
}

function importProblems(
  { spec, status }: ServiceImportObject,
  clusters: ServiceSummary["clusters"],
): ServiceProblem[] {
  const ready = status?.conditions?.find(({ type }) => type === SERVICE_CONDITIONS.ready);
  if (ready === undefined)
    return [problem("Pending", "NoStatus", "the controller has not finished the ServiceImport")];
  const problems = readyProblems(ready);
  if (problems.some(({ state }) => preventsExport(state))) return problems;
  if (spec?.type === "ClusterSetIP" && !spec.ips?.length)
    return [problem("Pending", "NoAddress", "the ServiceImport has no ClusterSetIP")];
  if (clusters.some(({ readyEndpoints }) => readyEndpoints !== 0)) return problems;
  return [...problems, problem("NoEndpoints", "NoEndpoints", "no ready endpoint is imported")];
}

function readyProblems({ status, reason, message }: Condition): ServiceProblem[] {
  if (status !== "True") return [problem(reason === "Pending" ? reason : "Failed", reason, message)];
  return reason === "Ready" || reason === "Exported" ? [] : [problem("Partial", reason, message)];
}

/** Ignores a condition that describes an earlier spec. */
function currentCondition({ metadata, status }: ServiceExportObject, type: string): Condition | undefined {
  const { generation = 0 } = metadata;
  return status?.conditions?.find(
    (each) => each.type === type && (each.observedGeneration ?? generation) >= generation,
  );
}

/** A dual-stack pod is in one slice for each family, and an endpoint may be in two slices while it moves. */
function countReady(slices: readonly EndpointSliceObject[], cluster: string): number {
  const own = slices.filter(({ metadata }) => metadata.labels?.[SERVICE_LABELS.sourceCluster] === cluster);
  const counts = groupBy(own, ({ addressType = "" }) => addressType).map((family) => {
    const endpoints = family.flatMap(({ endpoints }) => endpoints ?? []);
    const ready = endpoints.filter(({ conditions }) => conditions?.ready !== false);
    return new Set(ready.map(({ addresses }) => addresses[0])).size;
  });
  return Math.max(0, ...counts);
}

function problem(state: ServiceProblem["state"], reason: string, message: string): ServiceProblem {
  return { state, reason, message };
}
