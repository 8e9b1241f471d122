/** The output of `kgctl clustermesh status`. */
import type {
  ClusterMeshObject,
  ClusterStatus,
  Condition,
  CredentialReport,
  MeshReport,
  TargetStatus,
} from "../../clustermesh/index.ts";
import { timeText } from "../../text/index.ts";
import { hanging, paragraphs, section } from "./text.ts";

const SERVICES_READY = "ServicesReady";

/**
 * The command comes from an annotation, and users paste it. So it is shown only in the form that `join` writes:
 * its own flags, each with one plain or single-quoted word.
 */
const REJOIN_COMMAND =
  /^kgctl clustermesh join( --(context|name|namespace|kilo-namespace|controller|server) ([\w@%+=:,./-]+|'[^']*'(\\''[^']*')*))+( --verify=false)?$/;

/** Covers the Peers, and the Services of a mesh that shares them. */
export function isReady(mesh: ClusterMeshObject): boolean {
  return (mesh.spec?.services?.enabled ? ["Ready", SERVICES_READY] : ["Ready"]).every((name) => {
    const found = mesh.status?.conditions?.find(({ type }) => type === name);
    return found?.status === "True" && isCurrent(found, mesh);
  });
}

/** Whether the condition describes the latest generation of the object. */
function isCurrent(
  { observedGeneration }: Condition,
  { metadata: { generation = 0 } }: ClusterMeshObject,
): boolean {
  return (observedGeneration ?? generation) >= generation;
}

/** @param now Unix seconds */
export function meshStatusText({ mesh, credentials }: MeshReport, now: number): string[] {
  const { metadata, status, spec } = mesh;
  const clusters = status?.clusters ?? [];
  const title = `ClusterMesh ${metadata.namespace}/${metadata.name}`;
  if (status === undefined) {
    const names = (spec?.clusters ?? []).map(({ name }) => name).join(", ");
    return paragraphs([
      [`${title} of ${names}: no status yet; is the controller (kg clustermesh) running?`],
      credentialSection(credentials, now),
    ]);
  }
  return paragraphs([
    [`${title}: ${readyText(mesh, status.conditions ?? [])}`],
    section("Connections", clusters.flatMap(connectionLines)),
    servicesSection(mesh),
    section("Skipped", clusters.flatMap(skippedLines)),
    credentialSection(credentials, now),
    isReady(mesh) ? [] : ["See docs/reference/clustermesh.md for the meaning of each reason."],
  ]);
}

function readyText(mesh: ClusterMeshObject, conditions: readonly Condition[]): string {
  const found = conditions.find(({ type }) => type === "Ready");
  if (found === undefined) return "no Ready condition yet";
  if (!isCurrent(found, mesh))
    return "the latest change has not reached every cluster yet; is the controller running?";
  if (found.status === "True") return `ready, ${found.message}`;
  // Ready keeps the kilo-clustermesh-operator's message, which names no network. NetworksOverlap does.
  const cause = conditions.find(({ type, status }) => type === found.reason && status === "True") ?? found;
  return `NOT READY, ${cause.message} (${cause.reason})`;
}

/** A target reaches a cluster through the Peers that were written to the target. */
function connectionLines({ name, conditions = [], targets = [] }: ClusterStatus): string[] {
  const unreachable = conditions.find(({ type, status }) => type === "Reachable" && status === "False");
  return [
    ...(unreachable === undefined ? [] : hanging(`${name} is unreachable: ${unreachable.message}`)),
    ...targets.flatMap((target) => hanging(`${target.name} reaches ${name} ${targetText(target)}`)),
  ];
}

function targetText({ peers, synced, held, error }: TargetStatus): string {
  const count = peers === 1 ? "through 1 Peer" : `through ${peers} Peers`;
  const since = synced === undefined ? "" : `, written ${synced}`;
  const waiting = held === undefined || held === 0 ? "" : `; the removal of ${held} more is on hold`;
  return `${count}${since}${waiting}${error === undefined ? "" : `; ERROR: ${error}`}`;
}

/** Absent if the mesh shares no Services, and has none left to remove. */
function servicesSection({ spec, status }: ClusterMeshObject): string[] {
  const lines = (status?.clusters ?? []).flatMap(({ name, conditions }) => {
    const found = conditions?.find(({ type }) => type === SERVICES_READY);
    if (found === undefined) return [];
    return hanging(
      `${name}: ${found.status === "True" ? "ready" : `NOT READY, ${found.message} (${found.reason})`}`,
    );
  });
  if (lines.length > 0) return section("Services", lines);
  const unreported = "NOT READY, the controller does not report on them; is it running, and up to date?";
  return spec?.services?.enabled ? section("Services", [unreported]) : [];
}

function skippedLines({ name, problems = [] }: ClusterStatus): string[] {
  return problems.flatMap(({ reason, count, message }) =>
    hanging(`${name}: ${reason}${count > 1 ? ` (${count})` : ""}: ${message}`),
  );
}

function credentialSection(credentials: MeshReport["credentials"], now: number): string[] {
  const lines = [...credentials].flatMap(([name, credential]) =>
    hanging(`${name}: ${credentialText(credential, now)}`),
  );
  // Commands are not wrapped, so that they can be copied.
  const commands = [...credentials].flatMap(([name, { rejoin, expiresAt, error }]) => {
    const isLost = error !== undefined || (expiresAt !== undefined && expiresAt <= now);
    return isLost && rejoin !== undefined && REJOIN_COMMAND.test(rejoin)
      ? [`to rejoin ${name}, run: ${rejoin}`]
      : [];
  });
  return section("Hub credentials", [...lines, ...commands]);
}

function credentialText({ expiresAt, isRenewed, error }: CredentialReport, now: number): string {
  if (error !== undefined) return `NONE: ${error}`;
  if (expiresAt === undefined) return "expiry unknown";
  const time = timeText(expiresAt * 1_000);
  if (expiresAt <= now) return `EXPIRED ${time}; existing Peers are kept, but no longer updated`;
  return `valid until ${time}, ${isRenewed ? "renewed at half of its lifetime" : "not renewed automatically"}`;
}
