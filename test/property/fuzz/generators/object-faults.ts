/** Faults for a generated cluster: wrong annotations, stale or deleted nodes, and overreaching Peers. */
import fc from "fast-check";
import { key, NOW, peer } from "../../../../src/mesh/fixtures.test-kit.ts";
import {
  AGENT_ANNOTATION,
  ANNOTATIONS,
  agentAnnotation,
  type NodeObject,
} from "../../../../src/mesh/index.ts";
import type { Objects } from "./clusters.ts";

export interface ObjectFault {
  /** Shown in the report of a counterexample. */
  readonly description: string;
  readonly apply: (objects: Objects) => Objects;
}

/**
 * Generates one to five faults. None changes a node's location, because the planner must trust that label.
 */
export function objectFaults(): fc.Arbitrary<readonly ObjectFault[]> {
  return fc.array(objectFault(), { minLength: 1, maxLength: 5 });
}

export function applyFaults(objects: Objects, faults: readonly ObjectFault[]): Objects {
  return faults.reduce((before, { apply }) => apply(before), objects);
}

function objectFault(): fc.Arbitrary<ObjectFault> {
  const which = fc.nat(7);
  const annotation = fc.constantFrom<readonly [string, string | undefined]>(
    [ANNOTATIONS.key, undefined],
    [ANNOTATIONS.key, key(1)],
    [ANNOTATIONS.key, key(2)],
    [ANNOTATIONS.endpoint, undefined],
    [ANNOTATIONS.forceEndpoint, "203.0.113.1:51820"],
    [ANNOTATIONS.forceEndpoint, "203.0.113.99:51820"],
    [ANNOTATIONS.forceEndpoint, "10.244.0.5:51820"],
    [ANNOTATIONS.forceEndpoint, "10.4.0.1:51820"],
    [ANNOTATIONS.forceEndpoint, "-"],
    [ANNOTATIONS.forceEndpoint, "gone.example:51820"],
    [ANNOTATIONS.forceInternalIP, "-"],
    [ANNOTATIONS.forceInternalIP, "10.244.1.5/32"],
    [ANNOTATIONS.forceInternalIP, "10.4.0.1/32"],
    [ANNOTATIONS.allowedLocationIPs, "10.244.0.0/16"],
    [ANNOTATIONS.allowedLocationIPs, "10.244.1.0/24,203.0.113.0/24"],
    [ANNOTATIONS.allowedLocationIPs, "10.0.0.0/8"],
    [ANNOTATIONS.leader, ""],
    [ANNOTATIONS.granularity, "full"],
    [ANNOTATIONS.granularity, "location"],
    [ANNOTATIONS.persistentKeepalive, "10"],
    [ANNOTATIONS.lastSeen, "0"],
  );
  const podCIDR = fc.constantFrom(undefined, "10.244.0.0/24", "10.244.1.0/24", "10.244.0.0/16", "x");
  const age = fc.constantFrom(61, 3_600, 86_400);
  return fc.oneof(
    fc.tuple(which, annotation).map(([i, [name, text]]) => {
      return onNode(i, `${name} is ${text}`, (node) => annotated(node, { [name]: text }));
    }),
    fc.tuple(which, age).map(([i, seconds]) => {
      // Without a tunnel address, a stale node counts as a follower.
      const address = {
        [ANNOTATIONS.wireguardIP]: seconds > 61 ? `10.4.0.${100 + (i % 100)}/16` : undefined,
      };
      return onNode(i, `stale for ${seconds} s`, (node) =>
        annotated(node, { ...address, ...lastSeenOf(node, NOW - seconds) }),
      );
    }),
    fc.tuple(which, podCIDR).map(([i, text]) => {
      return onNode(i, `pod CIDR ${text}`, (node) => ({ ...node, spec: { podCIDR: text } }));
    }),
    which.map((i) => ({
      description: `node ${i} is deleted`,
      apply: ({ nodes, peers }: Objects) => ({ nodes: nodes.filter((_, j) => i !== j), peers }),
    })),
    greedyPeer(),
  );
}

/** Generates a Peer that claims addresses of the mesh, the Internet or other Peers. */
function greedyPeer(): fc.Arbitrary<ObjectFault> {
  const claims = fc.constantFrom(
    "0.0.0.0/0",
    "10.0.0.0/8",
    "10.244.0.0/16",
    "10.244.1.0/24",
    "10.244.1.5/32",
    "10.4.0.0/16",
    "10.4.0.1/32",
    "203.0.113.0/24",
    "203.0.113.1/32",
    "10.0.0.1/32",
    "10.5.0.0/24",
    "10.5.0.0/16",
  );
  return fc
    .record({
      number: fc.integer({ min: 1, max: 20 }),
      allowedIPs: fc.array(claims, { maxLength: 3 }),
      ip: fc.constantFrom(undefined, "203.0.113.1", "198.51.100.7", "10.5.0.7"),
      persistentKeepalive: fc.constantFrom(0, 25),
    })
    .map(({ number, allowedIPs, ip, persistentKeepalive }): ObjectFault => {
      const endpoint = ip === undefined ? {} : { endpoint: { dnsOrIP: { ip }, port: 51820 } };
      const added = peer(`p${number}`, {
        publicKey: key(number),
        allowedIPs,
        persistentKeepalive,
        ...endpoint,
      });
      return {
        description: `Peer ${JSON.stringify(added)}`,
        apply: ({ nodes, peers }) => {
          return { nodes, peers: [...peers.filter(({ metadata }) => metadata.name !== `p${number}`), added] };
        },
      };
    });
}

function onNode(which: number, description: string, change: (node: NodeObject) => NodeObject): ObjectFault {
  return {
    description: `node ${which}: ${description}`,
    apply: ({ nodes, peers }) => {
      return { nodes: nodes.map((node, i) => (i === which % nodes.length ? change(node) : node)), peers };
    },
  };
}

function annotated(node: NodeObject, texts: Readonly<Record<string, string | undefined>>): NodeObject {
  const merged = Object.entries({ ...node.metadata.annotations, ...texts });
  const present = merged.filter((entry): entry is [string, string] => entry[1] !== undefined);
  return { ...node, metadata: { ...node.metadata, annotations: Object.fromEntries(present) } };
}

function lastSeenOf({ metadata }: NodeObject, seconds: number): Record<string, string> {
  const runsKilomesh = metadata.annotations?.[AGENT_ANNOTATION] !== undefined;
  const checkIn = { [ANNOTATIONS.lastSeen]: String(seconds) };
  return runsKilomesh ? { ...checkIn, [AGENT_ANNOTATION]: agentAnnotation("test", seconds) } : checkIn;
}
