import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { cpSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { describe, it } from "node:test";
import { load } from "js-yaml";
import { objectsOf, renderChart } from "./render.ts";

const CHARTS = ["kilomesh", "clustermesh", "meshmesh"];

describe("the charts' values", () => {
  const INVALID: readonly (readonly [chart: string, name: string, value: unknown, error: RegExp])[] = [
    ["kilomesh", "mesh.port", 0, /mesh\/port.*minimum/s],
    ["kilomesh", "mesh.subnet", "10.4.0.0", /mesh\/subnet/],
    ["kilomesh", "mesh.granularity", "region", /mesh\/granularity/],
    ["kilomesh", "mesh.mtu", 67, /mesh\/mtu/],
    ["kilomesh", "api.server", "https://user@host:6443", /api\/server/],
    ["kilomesh", "agent.maxUnavailable", "0%", /maxUnavailable/],
    ["kilomesh", "webhook.failurePolicy", "fail", /failurePolicy/],
    ["kilomesh", "tunnel.updateStrategy", "Never", /updateStrategy/],
    ["kilomesh", "cni.compatibility", "calico", /cni\/compatibility/],
    ["kilomesh", "cni.encapsulate", "always", /cni\.encapsulate needs cni\.compatibility/],
    ["kilomesh", "cni.overlayAllow", ["10.0.0.0/8"], /cni\.overlayAllow needs cni\.compatibility/],
    ["kilomesh", "tunel", { enabled: false }, /tunel/],
    ["kilomesh", "accept", ["10.2.0.0/16"], /accept/],
    ["clustermesh", "metricsSecure", true, /metricsSecure/],
    ["clustermesh", "healthProbeBindAddress", "8081", /healthProbeBindAddress/],
    ["meshmesh", "gossip.seeds", ["a:7946,b:7946"], /gossip\/seeds/],
    ["meshmesh", "gossip.port", 443, /gossip\/port/],
    ["meshmesh", "gossip.insecure", true, /gossip\.insecure/],
    ["meshmesh", "gossip.advertiseAddress", "https://example.com", /advertiseAddress/],
    ["meshmesh", "expireAfter", 72, /expireAfter/],
    ["meshmesh", "cilium.hostAliases", true, /cilium\/hostAliases/],
    ["meshmesh", "admission.allowList", [{ name: "a", key: "k" }], /admission\.mode/],
  ];
  for (const [chart, name, value, error] of INVALID) {
    it(`${chart}: ${name}=${JSON.stringify(value)} is rejected with an error that names it`, () => {
      assert.throws(() => renderChart({ chart, release: chart, values: { [name]: value } }), error);
    });
  }

  it("several replicas are rejected without leader election", () => {
    const values = { leaderElect: false, replicaCount: 2 };
    assert.throws(() => renderChart({ chart: "clustermesh", release: "c", values }), /replicaCount/);
  });

  it("webhook.failurePolicy applies to both webhooks", () => {
    const values = { webhook: { enabled: true, failurePolicy: "Fail" } };
    const text = renderChart({ chart: "kilomesh", release: "k", values, only: "webhook.yaml" });
    assert.deepEqual(text.match(/(?<=failurePolicy: )\w+/g), ["Fail", "Fail"]);
  });

  for (const chart of CHARTS) {
    it(`${chart}: every pod selects Linux nodes, in addition to the user's selector`, () => {
      const values = { nodeSelector: { pool: "" }, ...(chart === "kilomesh" && { "webhook.enabled": true }) };
      const json = JSON.stringify(objectsOf(renderChart({ chart, release: chart, values })));
      const selectors = json.match(/"nodeSelector":\{"kubernetes.io\/os":"linux","pool":""\}/g) ?? [];
      assert.equal(selectors.length, json.match(/"containers":/g)?.length);
    });

    it(`${chart}: works as a conditional subchart, and any version yields valid labels`, (t) => {
      const parent = mkdtempSync(join(tmpdir(), "kilomesh-parent-"));
      t.after(() => rmSync(parent, { recursive: true }));
      cpSync(`charts/${chart}`, join(parent, "charts", chart), { recursive: true });
      const render = (enabled: boolean) =>
        objectsOf(renderChart({ chart: parent, release: "parent", values: { [chart]: { enabled } } }));
      // One of the long versions is truncated right after a dot.
      for (const version of ["0.1.0+abc123", `0.1.0+${"a.".repeat(40)}a`, `0.1.0+b${"a.".repeat(40)}a`]) {
        const own = { apiVersion: "v2", name: chart, version, appVersion: version };
        const dependencies = [{ name: chart, version, condition: `${chart}.enabled` }];
        writeFileSync(join(parent, "charts", chart, "Chart.yaml"), JSON.stringify(own));
        writeFileSync(join(parent, "Chart.yaml"), JSON.stringify({ ...own, name: "parent", dependencies }));
        const labels = render(true).flatMap(({ metadata }) => Object.values(metadata.labels ?? {}));
        assert.ok(labels.some((label) => label.startsWith(`${chart}-0.1.0_`)));
        for (const label of labels) assert.match(label, /^[a-z0-9]([\w.-]{0,61}[a-z0-9])?$/i);
      }
      assert.deepEqual(render(false), []);
    });

    it(`${chart}: each default is in the schema, and each value of the schema has a default`, () => {
      const values = load(readFileSync(`charts/${chart}/values.yaml`, "utf8"));
      const schema = JSON.parse(readFileSync(`charts/${chart}/values.schema.json`, "utf8"));
      assert.deepEqual(schemaPaths(schema), valuePaths(values, schema));
    });

    it(`${chart}: passes helm lint --strict`, () => {
      const helm = execFileSync("sh", ["scripts/helm.sh"], { encoding: "utf8" }).trim();
      execFileSync(helm, ["lint", "--strict", `charts/${chart}`], { stdio: "pipe" });
    });
  }
});

interface Schema {
  readonly properties?: Readonly<Record<string, Schema>>;
}

/** Paths of all leaves. `global` and `enabled` come from a parent chart. */
function schemaPaths({ properties = {} }: Schema, path = ""): string[] {
  return Object.entries(properties)
    .filter(([name]) => !["global", "enabled"].includes(`${path}${name}`))
    .flatMap(([name, schema]) =>
      schema.properties === undefined ? [`${path}${name}`] : schemaPaths(schema, `${path}${name}.`),
    )
    .sort();
}

function valuePaths(values: unknown, schema: Schema, path = ""): string[] {
  return Object.entries(values as object)
    .flatMap(([name, value]) => {
      const child = schema.properties?.[name];
      const isLeaf = child?.properties === undefined;
      return isLeaf ? [`${path}${name}`] : valuePaths(value, child, `${path}${name}.`);
    })
    .sort();
}
