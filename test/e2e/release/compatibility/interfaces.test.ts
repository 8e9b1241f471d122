/** What scripts and configuration written for the release rely on. */
import assert from "node:assert/strict";
import { cpSync, existsSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { describe, test } from "node:test";
import { BARRIER_SET_NAMES } from "../../../../src/mesh/index.ts";
import { objectsOf, renderChart } from "../../../repo/charts/render.ts";
import { assertExtends, assertIncludes, CURRENT, IS_FIRST_RELEASE, RELEASED, run } from "./released.ts";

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

describe("names of the release", () => {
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

  // The references are generated from the code. Reading them is much faster than asking every command for its help.
  for (const program of ["kg", "kgctl"]) {
    test(`all commands of ${program}, with their flags, choices and defaults`, () =>
      assertKept((version) =>
        read(version, `docs/reference/${program}.md`)
          .split("\n## ")
          .flatMap((section) => {
            const command = /^kg.*/.exec(section)?.[0] ?? program;
            const flags = [
              ...section.matchAll(
                /^\| `(?:(-\w), )?(--[\w-]+)(?: ([a-z\\|]+))?.*?(\(default `\S*`\))? \|$/gm,
              ),
            ];
            const facts = flags.flatMap(([, short = "", name, choices = "", initial = ""]) =>
              ["", short, initial, ...choices.split("\\|")].map((fact) => `${name} ${fact}`),
            );
            return ["", ...facts].map((fact) => `${command} ${fact}`);
          }),
      ));
  }

  // The unit suite checks these tables against the code. The number is how many leading columns are part of
  // the interface.
  const TABLES = {
    "reference/values.md": 1,
    "reference/metrics.md": 3,
    "reference/objects.md": 2,
    "reference/annotations.md": 1,
    "problems.md": 2,
    "clustermesh.md": 1,
    ...(!IS_FIRST_RELEASE && { "doctor.md": 1, "alerts.md": 1 }),
  };
  for (const [page, columns] of Object.entries(TABLES)) {
    test(`names, types and defaults in ${page}`, () => {
      assertKept((version) =>
        (readPages(version, page).match(/^\| `.*/gm) ?? []).flatMap((row) => {
          const name = /`(?:-\w, )?([^` ]+)/.exec(row)?.[1];
          const initial = /\(default `(\S*)`\)/.exec(row)?.[1];
          return [
            // A dash stands for something that is absent, and may be added.
            ...row
              .split(" | ", columns)
              .filter((cell) => cell !== "—")
              .map((cell) => `${name} ${cell}`),
            ...(initial === undefined ? [] : [`${name}=${initial}`]),
          ].filter(Boolean);
        }),
      );
    });
  }

  test("make targets", () =>
    assertKept((version) => read(version, "Makefile").match(/^[a-z0-9-]+(?=:)/gm) ?? []));
});

describe("output and exit codes of the release", () => {
  function compare(args: readonly string[]) {
    const [released, current] = [run(RELEASED, "kg", args), run(CURRENT, "kg", args)];
    assert.equal(current.status, released.status, args.join(" "));
    if (args.includes("-o=json"))
      assertExtends(withoutNewBlocks(current.stdout), withoutNewBlocks(released.stdout));
    return current.status;
  }

  /**
   * Neither release has the barrier's sets, or a firewall entry for a Peer's network or an allowed-location-ip. 36eba79 also has none for the
   * Peers' single addresses, and no fallback route for the allowed-location-ip.
   */
  function withoutNewBlocks(json: string): unknown {
    const single = IS_FIRST_RELEASE ? ["10.5.0.1/32", "10.244.1.5/32", "192.0.2.80/32"] : [];
    const isPeer = (text: string) => ["10.5.0.0/24", "192.168.178.3/32", ...single].includes(text);
    type Item = { kind?: string; destination?: string; set?: string; add?: string[] };
    const isNew = ({ kind, destination, set, add }: Item) =>
      (IS_FIRST_RELEASE && kind === "unreachable" && destination === "192.168.178.3/32") ||
      (BARRIER_SET_NAMES as readonly unknown[]).includes(set) ||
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
      // Leaves out the duplicate internal IP, which 36eba79 resolved differently from Kilo.
      const text =
        IS_FIRST_RELEASE && example === "mistakes"
          ? original.replace("192.168.0.1/32", "192.168.0.9/32")
          : original;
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

describe("lab files of the release", () => {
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
});

describe("chart values of the release", () => {
  const monitoring = { "podMonitor.enabled": true, "alerts.enabled": true, "dashboard.enabled": true };
  const CASES: readonly (readonly [chart: string, file: string, values: Record<string, unknown>])[] = [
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
    ["kilomesh", "flannel.yaml", {}],
    ["kilomesh", "cilium.yaml", {}],
    ["kilomesh", "talos.yaml", {}],
    ["meshmesh", "values.yaml", { "podMonitor.enabled": true, "alerts.enabled": true }],
  ];
  for (const [chart, file, values] of CASES.filter(([chart, file]) =>
    existsSync(`${RELEASED}/charts/${chart}/${file}`),
  )) {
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
