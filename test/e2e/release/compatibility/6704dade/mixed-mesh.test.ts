/** What 6704dade added: failover, block lists, `/status` and kgctl's commands for it. The tests run in order. */
import assert from "node:assert/strict";
import { after, before, describe, test } from "node:test";
import { deleteNode } from "../../../../../src/lab/faults/index.ts";
import { executeLocally } from "../../../../../src/lab/hosts/command.ts";
import {
  applyFault,
  DEMO_KG_FLAGS,
  type Lab,
  readFailoverStatus,
  type Scenario,
  waitUntilReady,
  waitUntilSettled,
} from "../../../../../src/lab/index.ts";
import { Laptop } from "../../../kgctl/laptop.ts";
import { startMesh } from "../../../kgctl/support.ts";
import { NO_FAILBACK } from "../../../mesh/failover/support.ts";
import { eventually } from "../../../mesh/networks/support.ts";
import { assertIncludes, CURRENT, httpGet, RELEASED } from "../released.ts";

const node = (name: string, number: number) =>
  ({
    name,
    public: `203.0.113.${number}`,
    role: { kind: "node", podCIDR: `10.244.${number}.0/24` },
  }) as const;

const SCENARIO: Scenario = {
  name: "mixed",
  places: [
    { name: "a", lan: "10.1.0.0/24", hosts: [node("a1", 1), node("a2", 2)] },
    { name: "b", lan: "10.2.0.0/24", hosts: [node("b1", 3)] },
  ],
  hosts: [
    { name: "api", public: "203.0.113.200", role: { kind: "control-plane" } },
    { name: "laptop", public: "198.51.100.200" },
  ],
};

/** The path and type of each value in a JSON text, without array indices. */
function shapeOf(json = ""): string[] {
  const walk = (value: unknown, path: string): string[] =>
    typeof value === "object" && value !== null
      ? Object.entries(value).flatMap(([key, inner]) =>
          walk(inner, Array.isArray(value) ? path : `${path}.${key}`),
        )
      : [`${path}: ${typeof value}`];
  return walk(JSON.parse(json), "$");
}

describe("a mesh of released and current agents", () => {
  let lab: Lab;
  before(async () => {
    const flags = [...DEMO_KG_FLAGS, "--wireguard=userspace", NO_FAILBACK];
    ({ lab } = await startMesh(SCENARIO, flags, { kg: [`${RELEASED}/bin/kg`] }));
  });
  after(() => lab?.stop());

  async function runAgent(name: string, version: string): Promise<void> {
    const host = lab.host(name);
    await host.stopKg();
    await host.startKg({ ...host.kgOptions, command: [`${version}/bin/kg`] });
    await waitUntilReady(host);
  }

  async function kgctl(version: string, ...args: string[]): Promise<string> {
    const environment = { KUBECONFIG: lab.controlPlane.kubeconfig };
    const { status, stdout, stderr } = await executeLocally([`${version}/bin/kgctl`, ...args], {
      environment,
    });
    assert.equal(status, 0, stdout + stderr);
    return stdout;
  }

  test("/status keeps its fields", async () => {
    // Changes are listed only if the agent has seen any since it started.
    const fields = async () =>
      shapeOf(await httpGet(lab.host("a2"), 1107, "/status")).filter(
        (path) => !/\.(changes|lastChange)\./.test(path),
      );
    const released = await fields();
    await runAgent("a2", CURRENT);
    await waitUntilSettled(lab.nodes, { paths: [] });
    await eventually(async () => assertIncludes(await fields(), released));
  });

  test("either kgctl finds the mesh healthy, and the current one keeps the fields of its JSON", async () => {
    for (const command of ["status", "doctor", "graph", "trace a2 b1"]) {
      const fields = async (version: string) =>
        shapeOf(await kgctl(version, ...command.split(" "), "-o", "json"));
      await eventually(async () => assertIncludes(await fields(CURRENT), await fields(RELEASED)));
    }
  });

  test("kgctl connect takes over what the other version's run left behind", async () => {
    const laptop = new Laptop(lab, "laptop");
    for (const [first, second] of [
      [RELEASED, CURRENT],
      [CURRENT, RELEASED],
    ]) {
      laptop.kgctl = `${first}/bin/kgctl`;
      await (await laptop.connect()).stop("SIGKILL");
      laptop.kgctl = `${second}/bin/kgctl`;
      const run = await laptop.connect();
      assert.match(run.output(), /removed kilo0 .* left behind\ndeleted Peer laptop, .* left behind\n/);
      assert.equal(await run.stop("SIGINT"), 0, run.output());
    }
  });

  test("a standby of either version takes over from a leader of the other", async () => {
    for (const [host, standby] of [
      ["a1", "a2"],
      ["a2", "a1"],
    ] as const) {
      await waitUntilSettled(lab.nodes, { leaders: [host] });
      const heal = await applyFault(lab, { fault: "drop-forwarding", host });
      await eventually(async () =>
        assert.equal((await readFailoverStatus(lab.host(standby)))?.role, "leader"),
      ).finally(heal);
    }
  });

  test("a gateway's claim survives its upgrade and its rollback", async () => {
    const claim = async () => {
      await waitUntilSettled(lab.nodes, { leaders: ["a1"], paths: [] });
      return (await readFailoverStatus(lab.host("a1")))?.epoch ?? 0;
    };
    const epoch = await claim();
    assert.ok(epoch >= 2, `the epoch after two takeovers is ${epoch}`);
    for (const version of [CURRENT, RELEASED]) {
      await runAgent("a1", version);
      assert.equal(await claim(), epoch);
    }
  });

  test("either version reads the block list that the other wrote", async () => {
    await deleteNode(lab, "b1");
    // Each reads the file on the other's node.
    for (const [name, version] of [
      ["a1", CURRENT],
      ["a2", RELEASED],
    ] as const) {
      const list = () => lab.host(name).run([`${version}/bin/kg`, "blocked", "list"]);
      await eventually(async () => assert.match(await list(), /^10\.244\.3\.0\/24 /m));
    }
  });
});
