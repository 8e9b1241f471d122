/** The schema of scenario files. What is published (`lab schema`, docs/lab-scenario.schema.json) and what files are checked by is this object. */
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
    description: "A Kubernetes object; it is created before kg starts, or merged into the one that is there.",
  },
);

export const SCENARIO_SCHEMA = closed(
  {
    name: Type.String({ minLength: 1, description: "What the scenario is called in reports." }),
    description: Type.Optional(Type.String({ description: "What it is about." })),
    wireguard: Type.Optional(
      words(
        ["auto", "userspace", "kernel"],
        "Who serves WireGuard: a wireguard-go on each host, the kernel, or the kernel where it can. Default: auto",
      ),
    ),
    api: Type.Optional(
      words(
        ["embedded", "real"],
        "The API server: the lab's own, or kube-apiserver on etcd. Default: what the environment variable LAB_API says, else embedded",
      ),
    ),
    kg: Type.Optional(
      Type.Array(flag("A flag of kg."), {
        description: "Flags of kg on all hosts. Default: --encapsulate=never",
      }),
    ),
    ...TOPOLOGY,
    objects: Type.Optional(
      Type.Array(OBJECT, {
        description: "Further Kubernetes objects, or further fields of Nodes and Peers.",
      }),
    ),
    ends: Type.Optional(
      Type.Array(words(["pods", "nodes", "peers"], "Ends of paths."), {
        minItems: 1,
        uniqueItems: true,
        description: "Between which ends paths are probed. Default: all three kinds",
      }),
    ),
    patience: Type.Optional(duration("How long paths may take to come up. Default: 30s")),
    faults: Type.Optional(FAULT_STEPS),
    expect: Type.Optional(EXPECT),
  },
  {
    $schema: "https://json-schema.org/draft/2020-12/schema",
    title: "Scenario of the Kilomesh lab",
    description: "What `lab run` builds, breaks and expects (docs/lab.md).",
  },
);

/** A scenario file that has the form of the schema. Whether its names and addresses fit together is judged later. */
export type ScenarioFile = Static<typeof SCENARIO_SCHEMA>;
