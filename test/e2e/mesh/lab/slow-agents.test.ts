/** `lab run` must check the converged mesh, even if agents publish their annotations late. */

import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { mkdirSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { apiKindFromEnvironment } from "../../../../src/lab/control-plane/api-server.ts";
import { runScenario } from "../../../../src/lab/run/run.ts";
import { planOf } from "../../../../src/lab/scenario/file/index.ts";

/** Milliseconds by which Node patches are delayed. Path probes begin within a few hundred. */
const DELAY_MS = 2000;

/** Preloaded into every agent. */
const PRELOAD = `
const https = require("node:https");
const { request } = https;
https.request = (...call) => {
  const made = request(...call);
  const end = made.end.bind(made);
  if (made.method === "PATCH") made.end = (...last) => (setTimeout(end, ${DELAY_MS}, ...last), made);
  return made;
};
`;

const preload = join(process.cwd(), ".build", `slow-agents.${randomUUID()}.cjs`);

before(() => {
  mkdirSync(join(process.cwd(), ".build"), { recursive: true });
  writeFileSync(preload, PRELOAD);
});

after(() => rmSync(preload, { force: true }));

test("packets sent to another LAN before the agents have converged are not reported as leaks", async () => {
  const plan = planOf({
    name: "slow agents",
    places: [
      { name: "north", lan: "10.1.0.0/24", hosts: [{ name: "north-1", public: "203.0.113.11" }] },
      { name: "south", lan: "10.2.0.0/24", hosts: [{ name: "south-1", public: "203.0.113.21" }] },
    ],
  });
  const { error, failures, looks } = await runScenario(plan, {
    program: join(process.cwd(), "dist/lab.cjs"),
    kg: ["env", `NODE_OPTIONS=--require=${preload}`, join(process.cwd(), "bin/kg")],
    api: apiKindFromEnvironment(process.env),
    wireguard: "userspace",
    steps: { begin: () => undefined, note: () => undefined, end: () => undefined },
    signal: new AbortController().signal,
    show: async () => undefined,
  });
  assert.deepEqual([error, failures], [undefined, []]);
  assert.ok((looks[0]?.took ?? 0) > DELAY_MS / 2, "the mesh converged before the delay had any effect");
});
