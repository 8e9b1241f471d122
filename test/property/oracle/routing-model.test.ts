/** Compares the candidate routes and rules for random clusters with a separate model of Kilo's routing. */
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { test } from "node:test";
import { key, node, peer } from "../../../src/mesh/fixtures.test-kit.ts";
import type { Granularity } from "../../../src/mesh/index.ts";
import type { Encapsulation } from "../../../src/mesh/options.ts";
import {
  routeTexts,
  routingOf,
  ruleTexts,
  topologyOf,
} from "../../../src/mesh/topology/topology.test-kit.ts";

const MODEL = "test/property/oracle/kilo-routing-model.py";
/** Enough for every combination of options to occur dozens of times. */
const CASES = 1_000;
const SEED = 20_240_611;

interface ModelNode {
  readonly name: string;
  readonly endpoint: string;
  readonly internalIP: string | null;
  readonly location: string;
  readonly podCIDR: string;
  readonly leader: boolean;
  readonly locationIPs: readonly string[];
}

interface ModelCase {
  readonly nodes: readonly ModelNode[];
  readonly peers: readonly { readonly name: string; readonly allowedIPs: readonly string[] }[];
  readonly granularity: Granularity;
  readonly host: string;
  readonly local: boolean;
  readonly encapsulate: Encapsulation;
}

/** Both lists are sorted. */
interface Routing {
  readonly routes: readonly string[];
  readonly rules: readonly string[];
}

test(`${CASES} random clusters (seed ${SEED}) get the same routes and rules as in the model`, () => {
  const random = randomNumbers(SEED);
  const cases = Array.from({ length: CASES }, () => randomCase(random));
  const expected = runModel(cases);
  assert.equal(expected.length, CASES);
  const seen = new Set<string>();
  for (const [i, modelCase] of cases.entries()) {
    assert.deepEqual(runPlanner(modelCase), expected[i], JSON.stringify(modelCase));
    seen.add(`${modelCase.granularity} ${modelCase.encapsulate} ${modelCase.local}`);
  }
  assert.equal(seen.size, 18, "every combination of options must occur");
});

function runModel(cases: readonly ModelCase[]): Routing[] {
  const input = cases.map((modelCase) => JSON.stringify(modelCase)).join("\n");
  const run = spawnSync("python3", [MODEL], { input, encoding: "utf8", maxBuffer: 1 << 28 });
  assert.equal(run.status, 0, run.stderr);
  return run.stdout
    .trimEnd()
    .split("\n")
    .map((line) => JSON.parse(line) as Routing);
}

function runPlanner({ nodes, peers, granularity, host, local, encapsulate }: ModelCase): Routing {
  const topology = topologyOf({
    hostname: host,
    mode: "kilo",
    options: { granularity },
    nodes: nodes.map((sketch, i) =>
      node({
        name: sketch.name,
        endpoint: `${sketch.endpoint}:51820`,
        internalIP: sketch.internalIP === null ? "" : `${sketch.internalIP}/32`,
        location: sketch.location,
        podCIDR: sketch.podCIDR,
        key: key(i + 1),
        kilo: true,
        annotations: {
          leader: sketch.leader ? "" : undefined,
          "allowed-location-ips": sketch.locationIPs.join(",") || undefined,
        },
      }),
    ),
    peers: peers.map(({ name, allowedIPs }, i) => peer(name, { publicKey: key(i + 100), allowedIPs })),
  });
  const candidates = routingOf(topology, { local, encapsulate, compatibility: "none" });
  return { routes: routeTexts(candidates), rules: ruleTexts(candidates) };
}

type Random = (below: number) => number;

/**
 * A small cluster with few locations, so that segments have several members. Internal IPs may be missing or
 * duplicated, and endpoints may be private, public or the internal IP. Allowed-location-ips and Peers never
 * overlap, because the model does not filter them.
 */
function randomCase(random: Random): ModelCase {
  const names = Array.from({ length: 1 + random(7) }, (_, i) => `n${(i * 7) % 10}`);
  const granularity = pick(random, ["location", "full", "cross"] as const);
  const nodes = names.map((name, i) => randomNode(random, name, i));
  const peers = Array.from({ length: random(4) }, (_, i) => ({
    name: `p${i}`,
    allowedIPs: [`10.5.${i}.0/24`, `10.6.0.${i}/32`],
  }));
  return {
    nodes,
    peers,
    granularity,
    host: pick(random, names),
    local: random(2) === 0,
    encapsulate: pick(random, ["never", "crosssubnet", "always"] as const),
  };
}

function randomNode(random: Random, name: string, i: number): ModelNode {
  const internal = random(5) === 0 ? null : `192.168.0.${1 + random(12)}`;
  const endpoint = pick(random, [
    `10.1.0.${i + 1}`,
    `8.8.8.${i + 1}`,
    internal ?? "172.32.0.1",
    "172.16.3.4",
  ]);
  return {
    name,
    endpoint,
    internalIP: internal,
    location: pick(random, ["", "1", "2"]),
    podCIDR: `10.2.${i}.0/24`,
    leader: random(4) === 0,
    locationIPs: random(3) === 0 ? [`192.168.178.${i}/32`, `172.20.${i}.0/24`] : [],
  };
}

function pick<Value>(random: Random, values: readonly Value[]): Value {
  const value = values[random(values.length)];
  if (value === undefined) throw new RangeError("cannot pick from an empty list");
  return value;
}

/** The mulberry32 generator, seeded so that failures can be reproduced. */
function randomNumbers(seed: number): Random {
  let state = seed;
  return (below) => {
    state = (state + 0x6d2b79f5) | 0;
    let mixed = Math.imul(state ^ (state >>> 15), state | 1);
    mixed = (mixed + Math.imul(mixed ^ (mixed >>> 7), mixed | 61)) ^ mixed;
    return ((mixed ^ (mixed >>> 14)) >>> 0) % below;
  };
}
