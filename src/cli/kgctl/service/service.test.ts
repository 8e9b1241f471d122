import assert from "node:assert/strict";
import { readFile, writeFile } from "node:fs/promises";
import { describe, it } from "node:test";
import { load } from "js-yaml";
import type { AccessRule } from "../../../api/index.ts";
import { derivedServiceName } from "../../../clustermesh/index.ts";
import { condition, EXPORTED, putSamples, startCluster, type TestCluster } from "./cluster.test-kit.ts";

/** Runs `action` before the request that follows the first one with `verb`. */
function afterRequest({ hooks }: TestCluster, verb: string, action: () => void): void {
  let requests = Number.NEGATIVE_INFINITY;
  hooks.authorize = (access) => {
    if (access.verb === verb) requests = 0;
    // The first poll, which is two lists, still sees the old state.
    else if (++requests === 3) action();
    return true;
  };
}

function assertExit(result: { code: number; stderr: string }, message: RegExp, code = 1): void {
  assert.match(result.stderr, message);
  assert.equal(result.code, code);
}

describe("kgctl service list", () => {
  // Expected output is in test/golden/kgctl. UPDATE_GOLDEN=1 rewrites it.
  for (const [file, flags] of [
    ["service-list.txt", "-A"],
    ["service-list.json", "-A -o json"],
  ]) {
    it(`prints ${file}`, async (test) => {
      const cluster = await startCluster(test);
      putSamples(cluster);
      const { code, stdout, stderr } = await cluster.kgctl(`service list ${flags}`);
      const path = `test/golden/kgctl/${file}`;
      if (process.env.UPDATE_GOLDEN !== undefined) await writeFile(path, stdout);
      assert.deepEqual([code, stderr, stdout], [0, "", await readFile(path, "utf8")]);
    });
  }

  it("needs rights in one namespace only, which defaults to that of the context", async (test) => {
    const cluster = await startCluster(test);
    putSamples(cluster);
    cluster.hooks.authorize = ({ namespace }) => namespace === "shop";
    const { stdout, stderr } = await cluster.kgctl("service list");
    assert.match(stdout, /^NAME .*\nweb .* east=2,west=1 +Ready\n/s);
    assert.equal(stderr, "");
    assertExit(await cluster.kgctl("service list -n data"), /cannot list serviceexports in data: 403/);
    assertExit(await cluster.kgctl("-A service list"), /cannot list serviceexports: 403/);
  });

  it("shows what the user may read, and warns of the rest", async (test) => {
    const cluster = await startCluster(test);
    putSamples(cluster);
    for (const [denied, row] of Object.entries({
      endpointslices: /\nweb +yes .* east=\?,west=\? +Ready\n/,
      serviceexports: /\nweb +\? .* east=2,west=1 +Ready\n/,
      serviceimports: /\nweb +yes( +-){4} +Ready\n/,
    })) {
      cluster.hooks.authorize = ({ resource }) => resource !== denied;
      const result = await cluster.kgctl("service list");
      assert.match(result.stdout, row);
      assertExit(result, new RegExp(`^kgctl: warning: cannot list ${denied} in shop`), 0);
    }
  });

  it("keeps standard output empty if there is nothing to list", async (test) => {
    const { kgctl } = await startCluster(test);
    const result = await kgctl("service list");
    assertExit(result, /^Found no exports or imports in namespace shop\./, 0);
    assert.equal(result.stdout, "");
    assert.deepEqual(JSON.parse((await kgctl("service list -o json")).stdout), { services: [] });
  });
});

describe("kgctl service export", () => {
  it("creates the export, waits for the controller, and may be repeated", async (test) => {
    const cluster = await startCluster(test);
    cluster.putService("web");
    afterRequest(cluster, "create", () => {
      cluster.putImport("web", { east: ["10.1.0.1"] });
      cluster.putExport("web");
    });
    const stdout = `Created ServiceExport shop/web.

NAME   EXPORTED   TYPE           IPS         PORTS    READY ENDPOINTS   STATE
web    yes        ClusterSetIP   10.96.0.9   80/TCP   east=1            Ready

Its name is web.shop.svc.clusterset.local in every cluster that has the namespace shop.
`;
    assert.deepEqual(await cluster.kgctl("service export web"), { code: 0, stderr: "", stdout });
    cluster.hooks.authorize = ({ namespace }) => namespace === "shop";
    const { created, service } = JSON.parse((await cluster.kgctl("service export svc/web -o json")).stdout);
    assert.deepEqual([created, service.state], [false, "Ready"]);
  });

  it("outwaits a condition from before the Service existed", async (test) => {
    const cluster = await startCluster(test);
    cluster.putService("web");
    cluster.putExport("web", [condition("Valid", "False", "NoService")]);
    afterRequest(cluster, "create", () => {
      cluster.putImport("web", { east: ["10.1.0.1"] });
      cluster.putExport("web");
    });
    assert.equal((await cluster.kgctl("service export web")).code, 0);
  });

  it("reports conflicts and left-out endpoints, and fails only if the export has no effect", async (test) => {
    const cluster = await startCluster(test);
    cluster.putService("web");
    cluster.putImport("web", { east: ["10.1.0.1"] });
    const valid = condition("Valid", "True", "Valid");
    for (const [code, conditions, text] of [
      [0, [...EXPORTED, condition("Conflict", "True", "TypeConflict", "x")], "TypeConflict: x"],
      [0, [valid, condition("Ready", "True", "EndpointsNotAllowed", "x")], "EndpointsNotAllowed: x"],
      [1, [valid, condition("Ready", "False", "Failed", "x")], "Failed: x"],
      [1, [condition("Valid", "False", "NoService", "x")], "NoService: x"],
      [1, EXPORTED.map((each) => ({ ...each, observedGeneration: 0 })), "NotProcessed: "],
    ] as const) {
      cluster.putExport("web", conditions);
      const result = await cluster.kgctl("service export web --timeout=1ms");
      assert.ok(result.stdout.includes(`\nshop/web: ${text}`), result.stdout);
      assert.deepEqual([result.code, result.stdout.includes("Its name is")], [code, code === 0], text);
    }
  });

  it("warns if another owner has the ServiceImport", async (test) => {
    const { kgctl, putService, putExport, putImport } = await startCluster(test);
    putService("web");
    putExport("web");
    putImport("web", {}, { managed: false });
    assert.match(
      (await kgctl("service export web --timeout=1ms")).stdout,
      /ServiceImport that is not Kilomesh's/,
    );
  });

  it("does not take another cluster's export for its own", async (test) => {
    const { kgctl, putService, putImport, hooks } = await startCluster(test);
    putService("web");
    putImport("web", { west: ["10.2.0.1"] });
    hooks.authorize = ({ verb, resource }) => verb !== "list" || resource !== "serviceexports";
    assertExit(await kgctl("service export web"), /cannot list serviceexports.*pass --wait=false/s);
  });

  it("keeps the export if no controller answers, and need not wait", async (test) => {
    const { kgctl, putService, exports } = await startCluster(test);
    putService("web");
    assertExit(await kgctl("service export web --timeout=10ms"), /within 0.01 s.*kgctl clustermesh status/);
    assert.deepEqual(exports(), ["web"]);
    assertExit(await kgctl("service export web --wait=false"), /^$/, 0);
  });

  it("creates nothing for a Service that cannot be exported", async (test) => {
    const { kgctl, putService, exports, hooks } = await startCluster(test);
    putService("webshop");
    putService("alias", { type: "ExternalName", externalName: "example.com" });
    putService(derivedServiceName("db"));
    assertExit(
      await kgctl("service export webshpo"),
      /shop\/webshpo: it does not exist \(did you mean webshop\?\)/,
    );
    assertExit(await kgctl("service export webshop -n data"), /does not exist; check --namespace/);
    assertExit(await kgctl("service export alias"), /an ExternalName Service cannot be exported/);
    assertExit(await kgctl(`service export ${derivedServiceName("db")}`), /derived from an import/);
    assertExit(await kgctl("service export shop/webshop"), /its namespace in --namespace/, 2);
    hooks.authorize = ({ verb }) => verb === "get";
    assertExit(await kgctl("service export webshop"), /cannot create ServiceExport shop\/webshop: 403/);
    assertExit(await kgctl("service export webshpo"), /it does not exist; check/);
    assert.deepEqual(exports(), []);
  });
});

describe("kgctl service unexport", () => {
  const both = { east: ["10.1.0.1"], west: ["10.2.0.1"] };

  it("names the clusters that still export the Service", async (test) => {
    const cluster = await startCluster(test);
    cluster.putExport("web");
    cluster.putImport("web", both);
    afterRequest(cluster, "delete", () => cluster.putImport("web", { west: both.west }));
    const stdout =
      "Deleted ServiceExport shop/web.\nweb.shop.svc.clusterset.local is still exported by west.\n";
    assert.deepEqual(await cluster.kgctl("service unexport web"), { code: 0, stderr: "", stdout });
    assert.deepEqual(cluster.exports(), []);
    assertExit(await cluster.kgctl("service unexport web"), /does not export it; use the --context of west/);
  });

  it("says so if this was the last export", async (test) => {
    const cluster = await startCluster(test);
    cluster.putExport("web");
    cluster.putImport("web", { east: [] });
    assertExit(await cluster.kgctl("service unexport wbe"), /did you mean web\?/);
    afterRequest(cluster, "delete", () => cluster.removeImport("web"));
    assert.match((await cluster.kgctl("service unexport web")).stdout, /\nNo cluster exports it now/);
  });

  it("waits only for an export that is part of the import, and for a bounded time", async (test) => {
    const { kgctl, putExport, putImport } = await startCluster(test);
    const exportedBy = async (flags: string) =>
      JSON.parse((await kgctl(`service unexport web ${flags}`)).stdout).exportedBy;
    putImport("web", both);
    putExport("web", [condition("Valid", "False", "NoService")]);
    assert.deepEqual(await exportedBy("-o json"), ["east", "west"]);
    putExport("web");
    assert.equal(await exportedBy("-o json --wait=false"), null);
    putExport("web");
    assertExit(await kgctl("service unexport web --timeout=10ms"), /did not change within 0.01 s/);
  });
});

describe("kgctl service", () => {
  it("explains missing CRDs", async (test) => {
    const { kgctl, putService } = await startCluster(test, { crds: false });
    putService("web");
    for (const line of ["export web", "unexport web", "list"])
      assertExit(
        await kgctl(`service ${line}`),
        /does not serve the Multi-Cluster Services API .* --services/,
      );
  });

  it("needs only the Role in docs/reference/services.md", async (test) => {
    const { kgctl, hooks, putService, putExport, putImport } = await startCluster(test);
    const page = await readFile("docs/reference/services.md", "utf8");
    const { rules } = load(/```yaml\n(rules:.*?)```/s.exec(page)?.[1] ?? "") as { rules: AccessRule[] };
    hooks.authorize = ({ namespace, resource = "", verb }) =>
      namespace === "shop" &&
      rules.some(
        ({ resources, verbs }) => resources.includes(resource) && verbs.some((each) => each === verb),
      );
    putService("web");
    putExport("web");
    putImport("web", { east: ["10.1.0.1"] });
    for (const line of ["export web", "list", "unexport web --wait=false"])
      assertExit(await kgctl(`service ${line}`), /^$/, 0);
  });

  it("completes the names of Services and exports in the namespace", async (test) => {
    const { kgctl, putService, putExport } = await startCluster(test);
    for (const name of ["web", "data/db", derivedServiceName("db")]) putService(name);
    putExport("cart");
    for (const [line, name] of Object.entries({ export: "web", "export -n data": "db", unexport: "cart" }))
      assert.equal((await kgctl(`__complete service ${line} `)).stdout, `${name}\n:4\n`);
  });
});
