/** Faults that annotate, cordon, delete or replace a Node object. They do not touch the host. */
import { type ApiObject, nodeObject } from "../control-plane/objects.ts";
import { LabError } from "../errors.ts";
import type { Lab } from "../lab.ts";
import { type FaultDefinition, healOnce, NODE, NOTHING_TO_HEAL } from "./fault.ts";

export interface DeleteNodeFault {
  readonly fault: "delete-node";
  readonly host: string;
}

export interface AnnotateNodeFault {
  readonly fault: "annotate-node";
  readonly host: string;
  /** A null value removes the annotation. */
  readonly annotations: Readonly<Record<string, string | null>>;
}

export interface CordonFault {
  readonly fault: "cordon";
  readonly host: string;
}

export interface ReplaceNodeFault {
  readonly fault: "replace-node";
  readonly host: string;
  /** @default the current pod CIDR */
  readonly podCIDR?: string | undefined;
}

const NODES = "/api/v1/nodes";

export const DELETE_NODE: FaultDefinition<DeleteNodeFault> = {
  description:
    "Deletes a Node object while its host and agent keep running. Healing registers it again as a kubelet would, without the agent's annotations.",
  lasting: true,
  parameters: { host: NODE },
  required: ["host"],
  apply: async (lab, { host }) => {
    const { podCIDR } = await readNode(lab, host);
    await deleteNode(lab, host);
    return healOnce(() => register(lab, host, podCIDR));
  },
};

export const ANNOTATE_NODE: FaultDefinition<AnnotateNodeFault> = {
  description: "Sets or removes annotations on a Node object. Healing restores the previous values.",
  lasting: true,
  parameters: {
    host: NODE,
    annotations: {
      type: "object",
      description: "The annotations to set. A null value removes one.",
      additionalProperties: { type: ["string", "null"] },
    },
  },
  required: ["host", "annotations"],
  apply: async (lab, { host, annotations }) => {
    const present = (await readNode(lab, host)).annotations;
    const before = Object.fromEntries(Object.keys(annotations).map((key) => [key, present[key] ?? null]));
    await lab.controlPlane.patchNode(host, { metadata: { annotations } });
    return healOnce(() => lab.controlPlane.patchNode(host, { metadata: { annotations: before } }));
  },
};

export const CORDON: FaultDefinition<CordonFault> = {
  description: "Marks a Node as unschedulable, as `kubectl cordon` does. Healing uncordons it.",
  lasting: true,
  parameters: { host: NODE },
  required: ["host"],
  apply: async (lab, { host }) => {
    await lab.controlPlane.patchNode(host, { spec: { unschedulable: true } });
    return healOnce(() => lab.controlPlane.patchNode(host, { spec: { unschedulable: null } }));
  },
};

export const REPLACE_NODE: FaultDefinition<ReplaceNodeFault> = {
  description:
    "Deletes a Node object and registers it again, optionally with a different pod CIDR. If the CIDR changed, healing does the same with the old one.",
  lasting: true,
  parameters: {
    host: NODE,
    podCIDR: {
      type: "string",
      description: "The new pod CIDR. By default it is unchanged.",
    },
  },
  required: ["host"],
  apply: async (lab, { host, podCIDR }) => {
    const before = await readNode(lab, host);
    const replace = async (range: string): Promise<void> => {
      await deleteNode(lab, host);
      await register(lab, host, range);
    };
    await replace(podCIDR ?? before.podCIDR);
    if (podCIDR === undefined || podCIDR === before.podCIDR) return NOTHING_TO_HEAL;
    return healOnce(() => replace(before.podCIDR));
  },
};

/**
 * The Node object that a kubelet would register now, with the scenario's labels and annotations and the
 * host's current addresses.
 *
 * @throws LabError `missing` if the host is not a node
 */
export function freshNode(lab: Lab, host: string, podCIDR?: string): ApiObject {
  const { resolved } = lab.host(host);
  const { role } = resolved.spec;
  if (role?.kind !== "node")
    throw new LabError("missing", `cannot change the Node object of ${host}: it is not a node`);
  const publicAddress = lab.underlay.publicAddress(host);
  const now = new Date().toISOString();
  return nodeObject({ ...resolved, publicAddress }, { ...role, podCIDR: podCIDR ?? role.podCIDR }, now);
}

async function readNode(
  lab: Lab,
  host: string,
): Promise<{ podCIDR: string; annotations: Readonly<Record<string, string>> }> {
  freshNode(lab, host);
  const { metadata, spec } = (await lab.controlPlane.api.expect("GET", `${NODES}/${host}`)) as {
    metadata: { annotations?: Readonly<Record<string, string>> };
    spec: { podCIDR: string };
  };
  return { podCIDR: spec.podCIDR, annotations: metadata.annotations ?? {} };
}

export async function deleteNode(lab: Lab, host: string): Promise<void> {
  await lab.controlPlane.api.expect("DELETE", `${NODES}/${host}`);
}

export async function register(lab: Lab, host: string, podCIDR?: string): Promise<void> {
  await lab.controlPlane.api.expect("POST", NODES, freshNode(lab, host, podCIDR));
}
