/** Checks what the schema cannot: references between the parts of a scenario file, and its ranges. Pure. */

import { ScenarioError } from "../../errors.ts";
import { type Named, namesIn } from "../../faults/index.ts";
import { makeBlueprint } from "../blueprint.ts";
import { type KeyPath, Mistake, unknownName } from "./mistake.ts";
import { pathMistakes } from "./path-ends.ts";
import { hostsOf, isNode, planOf } from "./plan.ts";
import { rangeMistakes } from "./ranges.ts";
import type { ScenarioFile } from "./schema.ts";

/** Returns the violations of the first group of checks that fails. A file without violations can be built. */
export function unfitParts(file: ScenarioFile): Mistake[] {
  const unbuildable = buildMistakes(file);
  if (unbuildable.length > 0) return unbuildable;
  const stranded = strandedNodes(file);
  if (stranded.length > 0) return stranded;
  const ranges = rangeMistakes(file);
  if (ranges.length > 0) return ranges;
  return [...faultMistakes(file), ...pathMistakes(file), ...expectedHostMistakes(file)];
}

/** Even a large machine cannot run more: the number of paths grows with the square of the hosts. */
const MOST_HOSTS = 500;

function buildMistakes(file: ScenarioFile): Mistake[] {
  const { length } = hostsOf(file);
  if (length > MOST_HOSTS) return [new Mistake([], `has ${length} hosts; the limit is ${MOST_HOSTS}`)];
  if (!hostsOf(file).some(isNode)) return [new Mistake([], "must have at least one host of kind node")];
  try {
    makeBlueprint(planOf(file).scenario);
    return [];
  } catch (error) {
    if (!(error instanceof ScenarioError)) throw error;
    return [new Mistake(pathOfWord(file, error.message), `is invalid: ${error.message}`)];
  }
}

/** Finds nodes without a route out of their site. They would only fail later, with a timeout. */
function strandedNodes({ places = [] }: ScenarioFile): Mistake[] {
  return places.flatMap(({ name, nat, hosts }, place) =>
    hosts.flatMap((host, index) => {
      if (nat !== undefined || host.public !== undefined || !isNode(host)) return [];
      const reason = `cannot reach the API server: give it a public address, or add a nat to site ${name}`;
      return [new Mistake(["places", place, "hosts", index], reason)];
    }),
  );
}

/** Guesses which value a message is about: the last string in the topology that the message contains. */
function pathOfWord({ places, hosts }: ScenarioFile, message: string): KeyPath {
  const words = new Set(message.split(/[\s(),]+/).map((word) => word.replace(/:$/, "")));
  const found = texts({ places, hosts }, []).findLast(({ text }) => words.has(text));
  return found?.path ?? [];
}

function texts(value: unknown, path: KeyPath): { path: KeyPath; text: string }[] {
  if (typeof value === "string") return [{ path, text: value }];
  if (typeof value !== "object" || value === null) return [];
  const entries: (readonly [string | number, unknown])[] = Array.isArray(value)
    ? value.map((element: unknown, index) => [index, element] as const)
    : Object.entries(value);
  return entries.flatMap(([key, part]) => texts(part, [...path, key]));
}

function faultMistakes(file: ScenarioFile): Mistake[] {
  return (file.faults ?? []).flatMap((step, index) =>
    Object.entries(step).flatMap(([key, value]) => {
      const named = namesIn(step.fault).get(key);
      if (named === undefined || typeof value !== "string") return [];
      const known = namesOf(file, named);
      if (known.includes(value)) return [];
      return [new Mistake(["faults", index, key], unknownName(NAMED[named], value, known))];
    }),
  );
}

const NAMED: Readonly<Record<Named, string>> = {
  host: "a host",
  node: "a node",
  nat: "a site with NAT",
  "host-or-nat": "a host or a site with NAT",
};

function namesOf(file: ScenarioFile, named: Named): string[] {
  const nats = (file.places ?? []).filter(({ nat }) => nat !== undefined).map(({ name }) => name);
  switch (named) {
    case "host":
      return planHosts(file);
    case "node":
      return hostsOf(file)
        .filter(isNode)
        .map(({ name }) => name);
    case "nat":
      return nats;
    case "host-or-nat":
      return [...planHosts(file), ...nats];
  }
}

function planHosts(file: ScenarioFile): string[] {
  return scenarioHosts(planOf(file).scenario).map((host) => host.name);
}

function expectedHostMistakes(file: ScenarioFile): Mistake[] {
  const names = planHosts(file);
  return Object.keys(file.expect?.hosts ?? {})
    .filter((name) => !names.includes(name))
    .map((name) => new Mistake(["expect", "hosts", name], unknownName("a host", name, names)));
}
