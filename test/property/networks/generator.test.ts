import assert from "node:assert/strict";
import { test } from "node:test";
import { dump } from "js-yaml";
import { checkConsistency, planOf, readScenarioFile } from "../../../src/lab/scenario/file/index.ts";
import { hostsOf } from "../../../src/lab/scenario/file/plan.ts";
import type { FileSite, ScenarioFile } from "../../../src/lab/scenario/file/schema.ts";
import { NAT_KINDS } from "../../../src/lab/scenario/scenario.ts";
import { drawNetwork, FIRST_RELAY_SEED } from "./generator.ts";
import { NetworkModel } from "./model.ts";

const draw = (count: number) => Array.from({ length: count }, (_, index) => drawNetwork(index + 1));

test("a seed always draws the same network", () => {
  assert.deepEqual(draw(20), draw(20));
});

test("every drawn network is a valid scenario with three to five nodes and no keepalive", () => {
  for (const network of draw(100)) {
    const text = dump(network);
    const { length } = hostsOf(readScenarioFile(network.name, text, checkConsistency));
    assert.ok(length >= 3 && length <= 5, network.name);
    assert.doesNotMatch(text, /keepalive/);
  }
});

test("the first 50 seeds cover each feature at least twice", () => {
  const site = (matches: (site: FileSite) => unknown) => (network: ScenarioFile) =>
    network.places?.some(matches);
  const repeats = (values: readonly unknown[]) =>
    values.some((value, at) => value && values.indexOf(value) < at);
  const isHome = ({ nat }: FileSite) => nat !== undefined && !nat.oneToOne && !nat.forwards;
  const features: Record<string, (network: ScenarioFile) => unknown> = {
    "1:1 NAT": site(({ nat }) => nat?.oneToOne),
    "a port forward": site(({ nat }) => nat?.forwards),
    "a shared router": site((each) => isHome(each) && each.hosts.length > 1),
    "a dual-stack LAN": site(({ lan, lan6 }) => lan && lan6),
    "an IPv6-only LAN": site(({ lan }) => !lan),
    "no labels": site(({ location }) => location === null),
    "a node without a LAN": ({ hosts }) => hosts?.length,
    "a repeated LAN": ({ places = [] }) => repeats(places.map(({ lan }) => lan)),
    "a repeated address": (network) =>
      repeats(hostsOf(network).map((host) => "private" in host && host.private)),
    "late nodes": ({ faults }) => faults?.length,
    "a simultaneous start": ({ faults }) => faults?.length === 0,
  };
  for (const kind of NAT_KINDS) features[kind] = site((each) => isHome(each) && each.nat?.kind === kind);
  for (const name of ["location", "cross", "full"]) features[name] = ({ kg }) => kg?.join().endsWith(name);
  for (const families of ["IPv4", "IPv6", "IPv4,IPv6", "IPv6,IPv4"])
    features[`${families} pods`] = ({ podFamilies }) => podFamilies?.join() === families;
  const networks = draw(50);
  const rare = Object.entries(features).filter(([, has]) => networks.filter(has).length < 2);
  assert.deepEqual(
    rare.map(([name]) => name),
    [],
  );
});

test("at least 15 of the first 50 relay seeds need a relay", () => {
  const needsRelay = (network: ScenarioFile) => {
    const model = new NetworkModel(planOf(network));
    const names = hostsOf(network).map(({ name }) => name);
    return names.some((a) => names.some((b) => model.whyConnected(a, b) && !model.whyDirect(a, b)));
  };
  const networks = Array.from({ length: 50 }, (_, index) => drawNetwork(FIRST_RELAY_SEED + index));
  assert.ok(networks.filter(needsRelay).length >= 15);
});
