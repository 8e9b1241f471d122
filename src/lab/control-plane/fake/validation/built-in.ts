/** What Kubernetes refuses in built-in kinds, as far as agents and tests write them: bad values, and changes of what may not change. */
import { isIP } from "node:net";
import { type ApiObject, asMap, asText, equal, type JsonMap } from "../json.ts";
import type { Resource } from "../resources.ts";
import type { FieldIssue } from "../status.ts";
import { podNetworks } from "./built-in-shapes.ts";

/** What is wrong with an object of a built-in kind. Its fields have the right types. */
export function builtInIssues(resource: Resource, object: ApiObject): FieldIssue[] {
  switch (resource.plural) {
    case "nodes":
      return networkIssues(podNetworks(object));
    case "leases":
      return leaseIssues(asMap(object.spec));
    case "events":
      return eventIssues(object);
    case "secrets":
    case "configmaps":
      return keyIssues(asMap(object.data));
    default:
      return [];
  }
}

/** What is wrong with changing `current` to `next`. */
export function changeIssues(resource: Resource, current: ApiObject, next: ApiObject): FieldIssue[] {
  if (resource.plural === "nodes") {
    const before = podNetworks(current);
    if (before.length === 0 || equal(before, podNetworks(next))) return [];
    const message = 'Forbidden: node updates may not change podCIDR except from "" to valid';
    return [{ field: "spec.podCIDRs", reason: "FieldValueForbidden", message }];
  }
  if (resource.plural === "secrets" && current.type !== next.type) {
    return [bad("type", asText(next.type), "field is immutable")];
  }
  return [];
}

/** Whether an update may leave the version out: it then overwrites whatever is there. */
export function mayOverwrite(resource: Resource): boolean {
  const isStrict = ["leases", "customresourcedefinitions"].includes(resource.plural);
  return resource.custom === undefined && !isStrict;
}

function networkIssues(networks: readonly string[]): FieldIssue[] {
  const families = networks.map(familyOf);
  const issues = networks
    .map((network, index) =>
      bad(
        `spec.podCIDRs[${index}]`,
        network,
        "must be a valid CIDR value, (e.g. 10.9.8.0/24 or 2001:db8::/64)",
      ),
    )
    .filter((_, index) => families[index] === 0);
  if (issues.length > 0 || new Set(families).size === networks.length) return issues;
  return [bad("spec.podCIDRs", networks, "may specify no more than one CIDR for each IP family")];
}

/** 4, 6, or 0 for what is no network. */
function familyOf(network: string): number {
  const [address = "", length = "", ...rest] = network.split("/");
  const family = isIP(address);
  const isLength = /^\d{1,3}$/.test(length) && Number(length) <= (family === 4 ? 32 : 128);
  return isLength && rest.length === 0 ? family : 0;
}

function leaseIssues({ leaseDurationSeconds, leaseTransitions }: JsonMap): FieldIssue[] {
  const issues: FieldIssue[] = [];
  if (typeof leaseDurationSeconds === "number" && leaseDurationSeconds <= 0)
    issues.push(bad("spec.leaseDurationSeconds", leaseDurationSeconds, "must be greater than 0"));
  if (typeof leaseTransitions === "number" && leaseTransitions < 0)
    issues.push(bad("spec.leaseTransitions", leaseTransitions, "must be greater than or equal to 0"));
  return issues;
}

/** Events about objects without a namespace live in `default`, all others beside their object. */
function eventIssues(event: ApiObject): FieldIssue[] {
  const about = asText(asMap(event.involvedObject).namespace);
  const wanted = about === "" ? "default" : about;
  if (event.metadata.namespace === wanted) return [];
  return [bad("involvedObject.namespace", about, "does not match event.namespace")];
}

function keyIssues(data: JsonMap): FieldIssue[] {
  const rule = "a valid config key must consist of alphanumeric characters, '-', '_' or '.'";
  return Object.keys(data)
    .filter((key) => !/^[-._a-zA-Z0-9]+$/.test(key))
    .map((key) => bad(`data[${key}]`, key, rule));
}

function bad(field: string, value: string | number | readonly string[], rule: string): FieldIssue {
  return { field, reason: "FieldValueInvalid", message: `Invalid value: ${JSON.stringify(value)}: ${rule}` };
}
