/**
 * The schema of a ClusterMesh's status. Without it the server would drop what we write there. Nothing in it is restricted beyond its type: a
 * status that is refused is one that nobody reads.
 */
import { conditionsSchema, type JsonSchema } from "../../kube/index.ts";

export function statusSchema(): JsonSchema {
  return {
    type: "object",
    description: "What stands, what does not, and why.",
    properties: {
      clustersReady: text("Clusters whose Peers stand in all others, of all."),
      peersReady: text("Peers that stand as wanted, of all that are wanted."),
      conditions: conditionsSchema(),
      clusters: listOf("One for each cluster of the spec.", clusterSchema()),
    },
  };
}

function clusterSchema(): JsonSchema {
  return {
    type: "object",
    required: ["name", "registeredPeers", "skippedNodes"],
    properties: {
      name: text("Name of the cluster in the spec."),
      registeredPeers: count("Peers that stand for this cluster in each of the others."),
      skippedNodes: count("Nodes that take no part; problems says why."),
      networks: listOf(
        "Networks that this mesh holds for the cluster: another mesh that claims them later is blocked.",
        { type: "string" },
      ),
      anchor: text("Node that carries what belongs to no single node, like services."),
      leaders: listOf("The node that carries each location.", {
        type: "object",
        required: ["location", "node"],
        properties: { location: text("Name of the location."), node: text("Name of the node.") },
      }),
      conditions: conditionsSchema(),
      problems: listOf("What was left out and why, by reason.", {
        type: "object",
        required: ["reason", "count", "message"],
        properties: {
          reason: text("Stable, for programs."),
          count: count("How many there are."),
          message: text("The first of them."),
        },
      }),
      targets: listOf("What stands in each other cluster for this one.", targetSchema()),
    },
  };
}

function targetSchema(): JsonSchema {
  return {
    type: "object",
    required: ["name", "peers"],
    properties: {
      name: text("Name of the cluster that holds the Peers."),
      peers: count("Peers that stand there as wanted."),
      synced: {
        type: "string",
        format: "date-time",
        description: "When all that is wanted last came to stand there.",
      },
      held: count("Peers that would have gone all at once, and wait until a second look agrees."),
      error: text("What failed last."),
    },
  };
}

function listOf(description: string, items: JsonSchema): JsonSchema {
  return { type: "array", description, items };
}

function text(description: string): JsonSchema {
  return { type: "string", description };
}

function count(description: string): JsonSchema {
  return { type: "integer", description };
}
