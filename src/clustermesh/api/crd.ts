/** The ClusterMesh CustomResourceDefinition, as data. docs/clustermesh-crd.yaml is the same as a file, for `kubectl apply`. */
import {
  type CustomResourceDefinition,
  defineResource,
  type JsonSchema,
  type Resource,
} from "../../kube/index.ts";
import { statusSchema } from "./crd-status.ts";
import { type ClusterMeshObject, MOST_CLUSTERS, MOST_NETWORKS } from "./mesh-object.ts";
import { CLUSTER_MESH_GROUP, CLUSTER_MESH_VERSION } from "./names.ts";
import { LONGEST_NETWORK, NETWORK_RULE } from "./network-rule.ts";

/** A label key: prefix of 253 characters, slash, name of 63. */
const LONGEST_LABEL_KEY = 317;

export const CLUSTER_MESHES: Resource<ClusterMeshObject> = {
  group: CLUSTER_MESH_GROUP,
  version: CLUSTER_MESH_VERSION,
  plural: "clustermeshes",
  kind: "ClusterMesh",
  namespaced: true,
};

/**
 * Names, types, defaults and required fields are the old operator's (clustermesh-operator.md §2); what it only documented is enforced (W24). Each
 * rule holds for every object that worked. The lists stay atomic: with `name` as a map key a stored object with a name twice could not even be
 * told so in its status, while a server from 1.30 on forgives a rule that an update did not touch.
 */
export const CLUSTER_MESH_CRD: CustomResourceDefinition = defineResource(CLUSTER_MESHES, {
  singular: "clustermesh",
  // The first is the old one, which kubectl takes for ConfigMaps.
  shortNames: ["cm", "cmesh"],
  description: "Clusters that are one network: the pods of each reach the pods of all others.",
  spec: specSchema(),
  status: statusSchema(),
  condition: "Ready",
  columns: [
    { name: "Clusters", type: "string", jsonPath: ".status.clustersReady" },
    { name: "Peers", type: "string", jsonPath: ".status.peersReady" },
  ],
});

function specSchema(): JsonSchema {
  return {
    type: "object",
    description: "Who takes part, and with which networks.",
    required: ["clusters"],
    properties: {
      clusters: {
        type: "array",
        description: "The clusters of the mesh.",
        minItems: 2,
        maxItems: MOST_CLUSTERS,
        items: entrySchema(),
        "x-kubernetes-validations": [
          {
            rule: "self.all(a, self.exists_one(b, b.name == a.name))",
            message: "each cluster needs a name of its own",
          },
          { rule: "self.filter(c, c.local).size() <= 1", message: "at most one cluster can be local" },
        ],
      },
      strictNetworks: {
        type: "boolean",
        description:
          "Refuse every address outside allowedNetworks, also single addresses of nodes. Without them, what runs in a node's own network is not heard in other clusters.",
      },
    },
  };
}

function entrySchema(): JsonSchema {
  return {
    type: "object",
    required: ["name", "allowedNetworks"],
    "x-kubernetes-validations": [
      {
        rule: "self.local || has(self.kubeconfigSecretRef)",
        message: "a cluster that is not local needs a kubeconfigSecretRef",
      },
    ],
    properties: {
      name: {
        type: "string",
        description: "Name of the cluster in this mesh. Peers carry it as a label.",
        maxLength: 63,
        pattern: "^[a-z0-9]([a-z0-9\\-]{0,61}[a-z0-9])?$",
      },
      local: {
        type: "boolean",
        description: "This is the cluster in which the controller runs.",
        default: false,
      },
      kubeconfigSecretRef: {
        type: "object",
        description: "Where the kubeconfig of the cluster is: a Secret in the namespace of this object.",
        required: ["name", "key"],
        properties: {
          name: { type: "string", description: "Name of the Secret." },
          key: { type: "string", description: "Key in its data." },
        },
      },
      allowedNetworks: {
        type: "array",
        description:
          "All networks that the cluster may announce, as CIDRs of either family: pods, tunnel addresses, services, hosts.",
        minItems: 1,
        maxItems: MOST_NETWORKS,
        items: networkSchema(),
      },
      wireguardPort: {
        type: "integer",
        description: "UDP port of the nodes' WireGuard, where an endpoint is made of an ExternalIP.",
        default: 51820,
        minimum: 1,
        maximum: 65535,
      },
      persistentKeepalive: {
        type: "integer",
        description:
          "Seconds between keepalive packets; 0 is off. The highest of all clusters holds for the mesh.",
        minimum: 0,
        maximum: 65535,
      },
      topologyLabel: {
        type: "string",
        description:
          "Node label that names a node's location, as the agents of the cluster have it. Default: topology.kubernetes.io/region",
        maxLength: LONGEST_LABEL_KEY,
      },
      wireguardCIDR: {
        ...networkSchema(),
        description:
          "Pool of the nodes' tunnel addresses, the agents' --subnet. Default: what the nodes' annotations say.",
      },
    },
  };
}

function networkSchema(): JsonSchema {
  return { type: "string", maxLength: LONGEST_NETWORK, "x-kubernetes-validations": [NETWORK_RULE] };
}
