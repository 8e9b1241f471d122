/** The Table format that `kubectl get` requests, with the columns of each kind. */
import { type ApiObject, asList, asMap, asString, type Json, type JsonMap } from "../json.ts";
import type { Column, Resource } from "../resources.ts";
import { jsonPath } from "./json-path.ts";

/** How much of each object its row includes. kubectl reads the name and namespace from it. */
export type IncludeObject = "None" | "Metadata" | "Object";

/** Whether the Accept header prefers a meta.k8s.io/v1 Table. */
export function prefersTable(accept: string): boolean {
  return /^\s*application\/json\s*;[^,]*as=Table[^,]*/.test(accept) && accept.includes("v=v1");
}

/** @param metadata the list's metadata */
export function toTable(
  resource: Resource,
  objects: readonly ApiObject[],
  metadata: JsonMap,
  include: IncludeObject,
  now: number,
): JsonMap {
  const printer = printerOf(resource);
  const columnDefinitions = printer.columns.map(({ name, type, priority, description }) => {
    return { name, type, format: name === "Name" ? "name" : "", description, priority };
  });
  const rows = objects.map((object) => ({
    cells: printer.cells(object, now),
    object: rowObject(object, include),
  }));
  return { kind: "Table", apiVersion: "meta.k8s.io/v1", metadata, columnDefinitions, rows };
}

function rowObject(object: ApiObject, include: IncludeObject): Json {
  if (include === "None") return null;
  if (include === "Object") return object;
  return { kind: "PartialObjectMetadata", apiVersion: "meta.k8s.io/v1", metadata: object.metadata };
}

/** A resource's columns, and a function that computes the cells of a row. */
export interface Printer {
  readonly columns: readonly Column[];
  readonly cells: (object: ApiObject, now: number) => Json[];
}

/** Kinds without their own columns show the name and the age. */
export function printerOf(resource: Resource): Printer {
  if (resource.custom !== undefined) return customPrinter(resource.custom.columns);
  return PRINTERS[resource.plural] ?? customPrinter([]);
}

const AGE: Column = column("Age", "string");

function customPrinter(given: readonly Column[]): Printer {
  const columns =
    given.length > 0 ? given : [{ ...AGE, type: "date", jsonPath: ".metadata.creationTimestamp" }];
  return {
    columns: [column("Name", "string"), ...columns],
    cells: (object, now) => [
      object.metadata.name ?? "",
      ...columns.map(({ jsonPath: path = "", type }) => customCell(jsonPath(object, path), type, now)),
    ],
  };
}

function customCell(values: readonly Json[], type: string, now: number): Json {
  const [value] = values;
  if (value === undefined || value === null) return null;
  if (type === "date") return age(asString(value), now);
  if (typeof value === "object") return JSON.stringify(value);
  return type === "string" ? values.map(String).join(",") : value;
}

function column(name: string, type: string, priority = 0): Column {
  return { name, type, priority, description: "" };
}

const NAME = column("Name", "string");

const PRINTERS: Readonly<Record<string, Printer>> = {
  nodes: {
    columns: [
      NAME,
      ...["Status", "Roles", "Age", "Version"].map((name) => column(name, "string")),
      ...["Internal-IP", "External-IP", "OS-Image", "Kernel-Version", "Container-Runtime"].map((name) =>
        column(name, "string", 1),
      ),
    ],
    cells: nodeCells,
  },
  namespaces: {
    columns: [NAME, column("Status", "string"), AGE],
    cells: (object, now) => [...name(object), asString(asMap(object.status).phase), created(object, now)],
  },
  secrets: {
    columns: [NAME, column("Type", "string"), column("Data", "integer"), AGE],
    cells: (object, now) => [...name(object), asString(object.type), countData(object), created(object, now)],
  },
  configmaps: {
    columns: [NAME, column("Data", "integer"), AGE],
    cells: (object, now) => [...name(object), countData(object), created(object, now)],
  },
  leases: {
    columns: [NAME, column("Holder", "string"), AGE],
    cells: (object, now) => [
      ...name(object),
      asString(asMap(object.spec).holderIdentity),
      created(object, now),
    ],
  },
  customresourcedefinitions: {
    columns: [NAME, column("Created At", "date")],
    cells: (object) => [...name(object), object.metadata.creationTimestamp ?? ""],
  },
  events: {
    columns: [
      ...["Last Seen", "Type", "Reason", "Object"].map((title) => column(title, "string")),
      column("Source", "string", 1),
      column("Message", "string"),
    ],
    cells: eventCells,
  },
  pods: {
    columns: [
      NAME,
      column("Ready", "string"),
      column("Status", "string"),
      column("Restarts", "integer"),
      AGE,
      column("IP", "string", 1),
      column("Node", "string", 1),
    ],
    cells: podCells,
  },
};

function name(object: ApiObject): Json[] {
  return [object.metadata.name ?? ""];
}

function created(object: ApiObject, now: number): string {
  return age(object.metadata.creationTimestamp, now);
}

function countData(object: ApiObject): number {
  return Object.keys({ ...asMap(object.data), ...asMap(object.binaryData) }).length;
}

function nodeCells(node: ApiObject, now: number): Json[] {
  const status = asMap(node.status);
  const info = asMap(status.nodeInfo);
  const known = (field: string, absent: string): string => asString(info[field]) || absent;
  return [
    node.metadata.name ?? "",
    nodeStatus(node),
    nodeRoles(node),
    created(node, now),
    asString(info.kubeletVersion),
    nodeAddress(node, "InternalIP"),
    nodeAddress(node, "ExternalIP"),
    known("osImage", "<unknown>"),
    known("kernelVersion", "<unknown>"),
    known("containerRuntimeVersion", "<unknown>"),
  ];
}

function nodeStatus(node: ApiObject): string {
  const conditions = asList(asMap(node.status).conditions).map(asMap);
  const ready = conditions.find((condition) => condition.type === "Ready");
  const readiness = ready === undefined ? "Unknown" : ready.status === "True" ? "Ready" : "NotReady";
  return asMap(node.spec).unschedulable === true ? `${readiness},SchedulingDisabled` : readiness;
}

function nodeRoles(node: ApiObject): string {
  const prefix = "node-role.kubernetes.io/";
  const labels = Object.entries(node.metadata.labels ?? {});
  const roles = labels.flatMap(([label, value]) => {
    if (label === "kubernetes.io/role" && value !== "") return [value];
    return label.startsWith(prefix) && label !== prefix ? [label.slice(prefix.length)] : [];
  });
  return roles.sort().join(",") || "<none>";
}

function nodeAddress(node: ApiObject, type: string): string {
  const addresses = asList(asMap(node.status).addresses).map(asMap);
  return asString(addresses.find((address) => address.type === type)?.address) || "<none>";
}

function eventCells(event: ApiObject, now: number): Json[] {
  const about = asMap(event.involvedObject);
  const seen = asString(event.lastTimestamp) || asString(event.eventTime) || asString(event.firstTimestamp);
  return [
    age(seen || event.metadata.creationTimestamp, now),
    asString(event.type),
    asString(event.reason),
    `${asString(about.kind).toLowerCase()}/${asString(about.name)}`,
    asString(asMap(event.source).component) || asString(event.reportingComponent),
    asString(event.message).trim(),
  ];
}

function podCells(pod: ApiObject, now: number): Json[] {
  const status = asMap(pod.status);
  const containers = asList(status.containerStatuses).map(asMap);
  const ready = containers.filter((container) => container.ready === true).length;
  const expected = asList(asMap(pod.spec).containers).length;
  const restarts = containers.reduce((sum, container) => sum + Number(container.restartCount ?? 0), 0);
  const where = [asString(status.podIP) || "<none>", asString(asMap(pod.spec).nodeName) || "<none>"];
  return [
    ...name(pod),
    `${ready}/${expected}`,
    asString(status.phase) || "Unknown",
    restarts,
    created(pod, now),
    ...where,
  ];
}

/** Formats an age as kubectl does: `59s`, `5m2s`, `47h`, `12d`, `2y31d`. */
export function humanDuration(milliseconds: number): string {
  const seconds = Math.floor(milliseconds / 1000);
  if (seconds < 0) return "0s";
  const minutes = Math.floor(seconds / 60);
  const hours = Math.floor(minutes / 60);
  const days = Math.floor(hours / 24);
  const years = Math.floor(days / 365);
  if (seconds < 120) return `${seconds}s`;
  if (minutes < 10) return twoUnits(minutes, "m", seconds % 60, "s");
  if (minutes < 180) return `${minutes}m`;
  if (hours < 8) return twoUnits(hours, "h", minutes % 60, "m");
  if (hours < 48) return `${hours}h`;
  if (days < 8) return twoUnits(days, "d", hours % 24, "h");
  if (years < 2) return `${days}d`;
  return years < 8 ? twoUnits(years, "y", days % 365, "d") : `${years}y`;
}

function twoUnits(large: number, largeUnit: string, small: number, smallUnit: string): string {
  return small === 0 ? `${large}${largeUnit}` : `${large}${largeUnit}${small}${smallUnit}`;
}

/** @param time in RFC 3339 @param now Unix time in milliseconds */
function age(time: string | undefined, now: number): string {
  const then = Date.parse(time ?? "");
  return Number.isNaN(then) ? "<unknown>" : humanDuration(now - then);
}
