/** The clock fault with a real agent. It tests nothing unless that agent still reaches the API server. */
import assert from "node:assert/strict";
import { resolve } from "node:path";
import { after, before, describe, test } from "node:test";
import { applyFault, DEMO_KG_FLAGS, Lab } from "../../../../src/lab/index.ts";
import { eventually } from "../fault-table/mesh.ts";
import { twoLocations } from "./two-locations.ts";

describe("an agent with a wrong clock", () => {
  let lab: Lab;
  before(async () => {
    lab = await Lab.start(twoLocations("clock"), {
      program: resolve("dist/lab.cjs"),
      kg: [resolve("bin/kg")],
    });
    await Promise.all([lab.addPodOnEveryNode(), lab.startKg(DEMO_KG_FLAGS)]);
  });
  after(() => lab?.stop());

  for (const seconds of [-600, 400 * 86_400]) {
    test(`checks in with a time that is off by ${seconds} s`, async (t) => {
      const host = lab.nodes[0]?.name ?? assert.fail();
      t.after(await applyFault(lab, { fault: "clock", host, seconds }));
      await eventually(`${host} checks in`, async () => {
        const { items } = await lab.controlPlane.objects();
        const annotations = items.find(({ metadata }) => metadata.name === host)?.metadata.annotations;
        const offset = Number(Object(annotations)["kilo.squat.ai/last-seen"]) - Date.now() / 1000;
        return Math.abs(offset - seconds) < 60;
      });
    });
  }
});
