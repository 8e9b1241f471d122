/** Size limits for Node objects, which protect the controller from a hostile member cluster. */
import { annotationsOf, type NodeObject, quoted } from "../../../mesh/index.ts";
import type { Problem } from "../model.ts";

/** Kubernetes limits all annotations of an object to 256 KiB, so a longer value is never legitimate. */
export const MAX_ANNOTATION_LENGTH = 262_144;

/** Per address type. Real nodes have a few, and each address costs every other cluster a route. */
const MAX_ADDRESSES = 16;

const ADDRESS_TYPES = ["ExternalIP", "InternalIP"] as const;
export type AddressType = (typeof ADDRESS_TYPES)[number];

export function addressTexts({ status }: NodeObject, type: AddressType, limit = MAX_ADDRESSES): string[] {
  const entries = (status?.addresses ?? []).filter((entry) => entry.type === type);
  return entries.slice(0, limit).map(({ address }) => address);
}

/**
 * Drops the excess of an oversized Node, but keeps just enough of it for `sizeProblems` to report it. A Node
 * within the limits is returned as it is.
 */
export function truncateNode(node: NodeObject): NodeObject {
  if (sizeProblems(node).length === 0) return node;
  const annotations = Object.entries(annotationsOf(node)).map(([name, text]) => [name, truncate(text)]);
  const addresses = ADDRESS_TYPES.flatMap((type) => {
    return addressTexts(node, type, MAX_ADDRESSES + 1).map((address) => ({ type, address }));
  });
  return {
    ...node,
    metadata: { ...node.metadata, annotations: Object.fromEntries(annotations) },
    status: { addresses },
  };
}

export function sizeProblems(node: NodeObject): Problem[] {
  const annotations = annotationsOf(node);
  const tooLong = Object.keys(annotations).filter(
    (name) => (annotations[name]?.length ?? 0) > MAX_ANNOTATION_LENGTH,
  );
  const tooMany = ADDRESS_TYPES.filter((type) => addressTexts(node, type, Infinity).length > MAX_ADDRESSES);
  return [
    ...tooLong.map((name) => `annotation ${quoted(name)} is longer than 256 KiB and is ignored`),
    ...tooMany.map((type) => `more than ${MAX_ADDRESSES} addresses of type ${type}; the rest are ignored`),
  ].map((message) => ({ reason: "NodeTooLarge", message: `node "${node.metadata.name}": ${message}` }));
}

/** Copies through a Buffer, because a V8 string slice keeps the whole original string in memory. */
function truncate(text: string): string {
  if (text.length <= MAX_ANNOTATION_LENGTH) return text;
  return Buffer.from(text.slice(0, MAX_ANNOTATION_LENGTH + 1)).toString();
}
