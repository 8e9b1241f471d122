/** What scripts and configuration written for the last release rely on. */
import assert from "node:assert/strict";
import { cpSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { describe, test } from "node:test";
import { REPORT_SCHEMA } from "../../../../src/lab/run/report-schema.ts";
import { validate } from "../../../../src/lab/scenario/file/index.ts";
import { objectsOf, renderChart } from "../../../repo/charts/render.ts";
import { assertExtends, assertIncludes, CURRENT, RELEASED, run } from "./released.ts";

const read = (version: string, file: string) => readFileSync(join(version, file), "utf8");

/** The pages whose path ends with `name`, since the folders of docs/ differ between releases. */
function readPages(version: string, name: string): string {
  return readdirSync(join(version, "docs"), { recursive: true, encoding: "utf8" })
    .filter((file) => `/${file}`.endsWith(`/${name}`))
    .map((file) => read(version, `docs/${file}`))
    .join("\n");
}

function assertKept(list: (version: string) => readonly string[]) {
  assertIncludes(list(CURRENT), list(RELEASED));
}

describe("names of the last release", () => {
  const COMMANDS = {
    kg: ["", "plan", "clean-up", "tunnel", "install-cni", "clustermesh", "clustermesh plan", "webhook"],
    kgctl: ["clustermesh join", "clustermesh leave", "clustermesh status", "check", "clean-up"],
    lab: ["demo", "run"],
  };
  for (const [program, subcommands] of Object.entries(COMMANDS)) {
    for (const subcommand of subcommands) {
      test(`${program} ${subcommand}: flags, their choices, and the exit code for an unknown one`, () => {
        const args = subcommand.split(" ").filter(Boolean);
        assertKept((version) => {
          const flags = run(version, program, [...args, "--help"]).stdout.matchAll(
            /^ {2}(?:(-\w), )?(--[\w-]+)(?: <?([a-z|]+))?/gm,
          );
          return [...flags].flatMap(([, short = "", name, choices = ""]) =>
            ["", short, ...choices.split("|")].map((form) => `${name} ${form}`),
          );
        });
        assert.equal(run(CURRENT, program, [...args, "--no-such-flag"]).status, 2);
      });
    }
  }

  // The unit suite checks these tables against the code. The number is how many leading columns are part of
  // the interface.
  const TABLES = {
    "reference/kg.md": 0,
    "reference/kgctl.md": 0,
    "reference/values.md": 1,
    "reference/metrics.md": 3,
    "reference/objects.md": 2,
    "reference/annotations.md": 1,
    "problems.md": 2,
    "clustermesh.md": 1,
  };
  for (const [page, columns] of Object.entries(TABLES)) {
    test(`names, types and defaults in ${page}`, () => {
      assertKept((version) =>
        (readPages(version, page).match(/^\| `.*/gm) ?? []).flatMap((row) => {
          const name = /`(?:-\w, )?([^` ]+)/.exec(row)?.[1];
          const initial = /\(default `(\S*)`\)/.exec(row)?.[1];
          return [
            row.split(" | ", columns).join(" "),
            ...(initial === undefined ? [] : [`${name}=${initial}`]),
          ].filter(Boolean);
        }),
      );
    });
  }

  test("make targets", () =>
    assertKept((version) => read(version, "Makefile").match(/^[a-z0-9-]+(?=:)/gm) ?? []));
});

describe("output and exit codes of the last release", () => {
  function compare(args: readonly string[]) {
    const [released, current] = [run(RELEASED, "kg", args), run(CURRENT, "kg", args)];
    assert.equal(current.status, released.status, args.join(" "));
    if (args.includes("-o=json"))
      assertExtends(withoutNewBlocks(current.stdout), withoutNewBlocks(released.stdout));
    return current.status;
  }

  /** The release has no fallback route for the allowed-location-ip, and no firewall entry for the Peers' addresses. */
  function withoutNewBlocks(json: string): unknown {
    const isPeer = (text: string) => ["10.5.0.1/32", "10.244.1.5/32", "192.0.2.80/32"].includes(text);
    type Item = { kind?: string; destination?: string; set?: string; add?: string[] };
    const isNew = ({ kind, destination, set, add }: Item) =>
      (kind === "unreachable" && destination === "192.168.178.3/32") ||
      (set === "remote_internal" && add?.every(isPeer));
    return JSON.parse(json, (key, value) =>
      Array.isArray(value)
        ? value.filter((item) => !(key === "remote_internal" ? isPeer(item) : isNew(item ?? {})))
        : value,
    );
  }

  for (const example of ["two-places", "behind-nat", "mistakes"]) {
    test(`kg plan -o json, for every Node and Peer of ${example}.yaml`, (context) => {
      const original = read(RELEASED, `docs/examples/${example}.yaml`);
      // Leaves out the duplicate internal IP, which the release resolved differently from Kilo.
      const text = example === "mistakes" ? original.replace("192.168.0.1/32", "192.168.0.9/32") : original;
      const folder = mkdtempSync(join(tmpdir(), "kilomesh-plan."));
      context.after(() => rmSync(folder, { recursive: true }));
      const file = join(folder, "objects.yaml");
      writeFileSync(file, text);
      const objects = objectsOf(text).flatMap((object) => (object.items as (typeof object)[]) ?? object);
      assert.ok(objects.length > 1);
      for (const { kind, metadata } of objects)
        compare(["plan", "-f", file, kind === "Peer" ? "--peer" : "--hostname", metadata.name, "-o=json"]);
    });
  }

  test("kg plan -o json, with other flags", () => {
    const plan = ["plan", "-f", "docs/examples/two-places.yaml", "--hostname=a1", "-o=json"];
    for (const flags of [
      "--mesh-granularity=full --encapsulate=never --subnet=10.9.0.0/16 --mtu=1380",
      "--mesh-granularity=cross --encapsulate=crosssubnet --service-cidr=10.96.0.0/12",
      "--cni=false --local=false --route-internal-ip=false",
      "-f docs/examples/thief.yaml --against docs/examples/two-places.yaml",
    ])
      assert.equal(compare([...plan, ...flags.split(" ")]), 0);
  });

  test("a missing file, a bad value, and a valid ClusterMesh", () => {
    assert.equal(compare(["plan", "-f", "missing.yaml", "--hostname=a1"]), 1);
    assert.equal(compare(["plan", "-f", "missing.yaml", "--hostname=a1", "--port=x"]), 2);
    assert.equal(compare(["clustermesh", "plan", "-f", "docs/examples/clustermesh/mesh.yaml"]), 0);
  });
});

describe("lab files of the last release", () => {
  for (const file of readdirSync(`${RELEASED}/docs/examples/lab`)) {
    test(`${file} is valid`, () => {
      const { status, stderr } = run(CURRENT, "lab", ["check", `docs/examples/lab/${file}`]);
      assert.equal(status, 0, stderr);
    });
  }

  for (const kind of ["scenario", "report"]) {
    test(`the ${kind} schema keeps its fields and choices`, () => {
      const paths = (value: unknown, path: string): string[] =>
        typeof value === "object" && value !== null
          ? Object.entries(value).flatMap(([key, inner]) =>
              paths(inner, Array.isArray(value) ? path : `${path}/${key}`),
            )
          : [`${path}=${value}`].filter((line) => /\/(type|const|enum)=/.test(line));
      assertKept((version) => paths(JSON.parse(run(version, "lab", ["schema", kind]).stdout), ""));
    });
  }

  test("the released demo scenario passes in both labs, and both reports fit the current schema", () => {
    for (const version of [RELEASED, CURRENT]) {
      const { status, stdout, stderr } = run(version, "lab", [
        "run",
        "docs/examples/lab/demo.yaml",
        "-o",
        "json",
      ]);
      assert.equal(status, 0, stderr);
      assert.deepEqual(validate(REPORT_SCHEMA, JSON.parse(stdout)), []);
    }
  });
});

describe("chart values of the last release", () => {
  const monitoring = { "podMonitor.enabled": true, "alerts.enabled": true, "dashboard.enabled": true };
  for (const [chart, file, values] of [
    [
      "kilomesh",
      "kubeadm.yaml",
      { ...monitoring, webhook: { enabled: true, replicas: 2 }, accept: { b: ["10.2.0.0/16"] } },
    ],
    [
      "kilomesh",
      "k3s.yaml",
      { "tunnel.enabled": false, "cni.enabled": false, mesh: { port: 51821, granularity: "full" } },
    ],
    ["clustermesh", "values.yaml", { ...monitoring, replicaCount: 2 }],
  ] as const) {
    test(`${chart} with ${file} keeps its objects, selectors and flags, also with --reuse-values`, (t) => {
      // --reuse-values replaces the new chart's defaults with the old ones, so values added since then are
      // unset.
      const reused = mkdtempSync(join(tmpdir(), "kilomesh-chart-"));
      t.after(() => rmSync(reused, { recursive: true }));
      cpSync(`charts/${chart}`, reused, { recursive: true });
      const released = `${RELEASED}/charts/${chart}`;
      cpSync(`${released}/values.yaml`, `${reused}/values.yaml`);
      const facts = (folder: string) =>
        objectsOf(
          renderChart({ chart: folder, release: chart, valuesFiles: [`${released}/${file}`], values }),
        ).flatMap((object) => {
          const parts =
            JSON.stringify(object).match(/"--[^"]+"|"matchLabels":\{.*?\}|"(failurePolicy|name)":"[^"]*"/g) ??
            [];
          return parts.map((part) => `${object.kind}/${object.metadata.name} ${part}`);
        });
      for (const folder of [chart, reused]) assertIncludes(facts(folder), facts(released));
    });
  }
});
