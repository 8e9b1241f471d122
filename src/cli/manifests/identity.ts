/** Checks the kind, API version and name of an object, and rejects what the API server would reject. */
import { CLUSTER_MESH_GROUP, CLUSTER_MESH_VERSION } from "../../clustermesh/index.ts";
import { isMapping } from "../../kube/index.ts";
import { describeFalseSpace } from "../../kube/yaml/index.ts";
import { fold, nearestWord } from "../../mesh/facts/near-misses/index.ts";
import { quoted } from "../../mesh/index.ts";
import { InputError } from "../../runtime/index.ts";
import type { Document } from "./documents.ts";

const KILO_API = `${CLUSTER_MESH_GROUP}/${CLUSTER_MESH_VERSION}`;

/** The kinds that the planners read, with their API versions. */
const API_VERSIONS: ReadonlyMap<string, string> = new Map([
  ["Node", "v1"],
  ["ConfigMap", "v1"],
  ["Peer", KILO_API],
  ["ClusterMesh", KILO_API],
]);

/**
 * A Node or Peer of another API group gets its group appended, so that it is not mistaken for ours.
 * @throws InputError, also for a near miss of a kind that is read, which would otherwise be skipped
 */
export function qualifiedKind(document: Document): string {
  const kind = requiredText(document, "kind");
  const apiVersion = requiredText(document, "apiVersion");
  if (API_VERSIONS.get(kind) === apiVersion) return kind;
  if (/^(Node|Peer|ClusterMesh)?List$/.test(kind) && resemblesOurApi(apiVersion))
    throw missing(document, "items");
  const meant = nearestWord(kind, [...API_VERSIONS.keys()]);
  if (meant === undefined) return kind;
  if (!resemblesOurApi(apiVersion)) return API_VERSIONS.has(kind) ? `${kind}.${apiVersion}` : kind;
  const reason =
    meant === kind
      ? `there is no ${kind} in apiVersion ${quoted(apiVersion)} (did you mean ${API_VERSIONS.get(kind)}?)`
      : `there is no kind ${quoted(kind)} (did you mean ${meant}?)`;
  throw new InputError(`cannot use ${document.origin}: ${reason}`);
}

/** Every other API group has a dot, or is a built-in one without these kinds. */
function resemblesOurApi(apiVersion: string): boolean {
  const [group = ""] = apiVersion.split("/");
  return (
    !group.includes(".") ||
    /^kilo(mesh|squat|clustermesh|io|ai)/.test(fold(group)) ||
    nearestWord(group, [CLUSTER_MESH_GROUP]) !== undefined
  );
}

function requiredText(document: Document, field: string): string {
  const text = document.value[field];
  if (typeof text === "string" && text !== "") return text;
  throw missing(document, field);
}

function missing({ origin, value }: Document, field: string): InputError {
  const typed = Object.keys(value).find((key) => key !== field && nearestWord(key, [field]) !== undefined);
  const hint = typed === undefined ? "" : ` (did you mean ${field} instead of ${quoted(typed)}?)`;
  return new InputError(`cannot use ${origin}: ${field} is missing${hint}`);
}

const DNS_LABEL = "[a-z0-9](?:[a-z0-9-]*[a-z0-9])?";

/** See https://kubernetes.io/docs/concepts/overview/working-with-objects/names/ */
const NAME_RULES = {
  name: { pattern: new RegExp(`^${DNS_LABEL}(?:\\.${DNS_LABEL})*$`), limit: 253, others: '"-" and "."' },
  namespace: { pattern: new RegExp(`^${DNS_LABEL}$`), limit: 63, others: '"-"' },
};

/** @throws InputError */
export function checkName(field: keyof typeof NAME_RULES, name: string | undefined, where: string): void {
  const { pattern, limit, others } = NAME_RULES[field];
  const isValid = (text: string) => text.length <= limit && pattern.test(text);
  if (name === undefined || name === "" || isValid(name)) return;
  const guess =
    name
      .normalize("NFD")
      .toLowerCase()
      .replaceAll(/\p{M}/gu, "")
      .match(/[a-z\d.]+/g)
      ?.join("-") ?? "";
  const cause = describeFalseSpace(name);
  throw new InputError(
    `cannot use ${where}: metadata.${field} ${quoted(name)} ${cause === undefined ? "is invalid" : `has ${cause}`}: ` +
      `Kubernetes allows up to ${limit} lower-case letters, digits, ${others}, with a letter or digit at both ends` +
      (isValid(guess) ? ` (did you mean ${guess}?)` : ""),
  );
}

/** Stands in for the five random characters that the API server appends to `generateName`. */
export function withGeneratedName({ origin, value }: Document, index: number): Document {
  const { metadata } = value;
  if (!isMapping(metadata) || metadata.name || typeof metadata.generateName !== "string")
    return { origin, value };
  const name = `${metadata.generateName}${String(index).padStart(5, "0")}`;
  return { origin, value: { ...value, metadata: { ...metadata, name } } };
}
