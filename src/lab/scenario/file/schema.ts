import Type, { type Static } from "typebox";
import { EXPECT } from "./expect-schema.ts";
import { FAULT_STEPS } from "./fault-schema.ts";
import { closed, duration, flag, words } from "./parts.ts";
import { TOPOLOGY } from "./topology-schema.ts";

const OBJECT = Type.Object(
  {
    apiVersion: Type.String(),
    kind: Type.String(),
    metadata: Type.Object({ name: Type.String() }),
  },
  {
    description: "A Kubernetes object. It is created, or merged into an existing object, before kg starts.",
  },
);

export const SCENARIO_SCHEMA = closed(
  {
    name: Type.String({ minLength: 1, description: "The scenario's name in reports." }),
    description: Type.Optional(Type.String({ description: "What the scenario tests." })),
    wireguard: Type.Optional(
      words(
        ["auto", "userspace", "kernel"],
        "The WireGuard implementation. userspace: wireguard-go on each host; auto: the kernel's if available. Default: auto",
      ),
    ),
    api: Type.Optional(
      words(
        ["embedded", "real"],
        "The API server: the lab's in-memory one, or kube-apiserver with etcd. Default: the environment variable LAB_API, or embedded",
      ),
    ),
    kg: Type.Optional(
      Type.Array(flag("A flag of kg."), {
        description: "Flags for kg on all nodes. Default: --encapsulate=never",
      }),
    ),
    ...TOPOLOGY,
    objects: Type.Optional(
      Type.Array(OBJECT, {
        description: "Additional Kubernetes objects, or additional fields for Nodes and Peers.",
      }),
    ),
    ends: Type.Optional(
      Type.Array(words(["pods", "nodes", "peers"], "A kind of path end."), {
        minItems: 1,
        uniqueItems: true,
        description: "What to check paths between. Default: pods, nodes and peers",
      }),
    ),
    patience: Type.Optional(duration("How long to wait for paths to work. Default: 30s")),
    faults: Type.Optional(FAULT_STEPS),
    expect: Type.Optional(EXPECT),
  },
  {
    $schema: "https://json-schema.org/draft/2020-12/schema",
    title: "Kilomesh lab scenario",
    description:
      "The network that `lab run` builds, the faults it injects and the results it expects (docs/lab.md).",
  },
);

/** A file that matches the schema. Its references and addresses are checked separately. */
export type ScenarioFile = Static<typeof SCENARIO_SCHEMA>;
