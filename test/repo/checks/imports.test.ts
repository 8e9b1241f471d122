/** The import rules of docs/architecture.md. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { filesBelow, importsOf, read, resolveImport, withoutComments } from "./sources.ts";

/** A module may import only modules of later rows. */
const LAYERS = [
  ["cli"],
  ["connectivity", "dashboard", "installation", "vpn"],
  ["inspection"],
  ["agent", "clustermesh", "meshmesh", "webhook", "migration", "lab"],
  ["api"],
  ["linux", "kube"],
  ["pki"],
  ["runtime"],
  ["telemetry"],
  ["status"],
  ["mesh"],
  ["health", "gossip"],
  ["wireguard"],
  ["ip", "text"],
];

const PURE_MODULES = ["status", "mesh", "health", "gossip", "wireguard", "ip", "text"];

/** These may also import their own module. */
const PURE_FOLDERS = [
  "clustermesh/plan",
  "clustermesh/services/plan",
  "clustermesh/status",
  "dashboard/forecast",
  "installation/plan",
  "meshmesh/model",
  "meshmesh/records",
  "meshmesh/cilium/plan",
  "migration/plan",
];

/** The libraries that pure code may use, for hashes, signatures and encodings. */
const PURE_LIBRARIES: Readonly<Record<string, readonly string[]>> = {
  clustermesh: ["node:crypto"],
  gossip: ["node:crypto", "node:zlib", "@msgpack/msgpack"],
  meshmesh: ["node:crypto", "js-yaml"],
};

/** Pure code may use the Kubernetes client's types and its comparison of JSON values. */
const PURE_KUBE_IMPORT = /^import (type \{.*\}|\{ sameValue \}) from "[./]+kube\/index\.ts";$/gm;

/** Only this form leaves nothing in a bundle: `import { type A }` still loads the module. */
const TYPE_IMPORT = /^(import|export) type [^;]*? from "[^"]+";$/gm;

const PAGE_LIBRARY = /^(preact|cytoscape)(\/|$)/;

/** I/O, clocks, timers, randomness and the environment. */
const IMPURE =
  /\b(process|globalThis|setTimeout|setInterval|setImmediate|queueMicrotask|performance|fetch|crypto|console|require)\b\s*[.([]|\bDate\s*\.\s*now\b|\bnew\s+Date\s*\(\s*\)|\bMath\s*\.\s*random\b|\bimport\s*\.\s*meta\b/;

const TEST_CODE = /\.test(-kit)?\.tsx?$/;

const moduleOf = (path: string) => /^src\/([^/]+)\//.exec(path)?.[1] ?? "";
const layerOf = (path: string) => LAYERS.findIndex((layer) => layer.includes(moduleOf(path)));
const importsIn = (folder: string) =>
  filesBelow(folder, [".ts", ".tsx"]).flatMap((file) =>
    importsOf(read(file)).flatMap((specifier) => {
      const path = resolveImport(file, specifier);
      return path === undefined ? [] : [{ file, path }];
    }),
  );

describe("imports", () => {
  const imports = importsIn("src");
  const crossing = imports.filter(({ file, path }) => moduleOf(file) !== moduleOf(path));

  it("point to lower layers of src", () => {
    assert.ok(crossing.length > 100, "the scan is broken");
    assert.deepEqual(
      crossing.filter(({ file, path }) => layerOf(file) < 0 || layerOf(path) <= layerOf(file)),
      [],
    );
  });

  it("reach another module only through an index.ts", () => {
    assert.deepEqual(
      crossing.filter(({ path }) => !path.endsWith("/index.ts") && !TEST_CODE.test(path)),
      [],
    );
  });

  it("of entry points name only commands or an index.ts", () => {
    assert.deepEqual(
      importsIn("bin").filter(({ path }) => !/^src\/(cli\/|lab\/|.*\/index\.ts$)/.test(path)),
      [],
    );
  });

  it("keep test code out of the programs", () => {
    assert.deepEqual(
      imports.filter(({ file, path }) => TEST_CODE.test(path) && !TEST_CODE.test(file)),
      [],
    );
  });

  it("of the dashboard's page bring in no other module's code, so that the page has no rules of its own", () => {
    const isBundled = (path = "") => /^src\/dashboard\/(page|api)\//.test(path);
    const files = filesBelow("src/dashboard", [".ts", ".tsx"]).filter(
      (file) => isBundled(file) && !TEST_CODE.test(file),
    );
    assert.ok(files.length > 1, "the scan is broken");
    for (const file of files)
      for (const specifier of importsOf(read(file).replaceAll(TYPE_IMPORT, ""))) {
        const allowed = PAGE_LIBRARY.test(specifier) || isBundled(resolveImport(file, specifier));
        assert.ok(allowed, `${file} imports ${specifier}`);
      }
  });

  it("reach every stylesheet, which knip does not check", () => {
    const sheets = filesBelow("src", [".css"]);
    const nested = sheets.flatMap((file) =>
      [...read(file).matchAll(/@import "([^"]+)"/g)].map(([, name = ""]) => resolveImport(file, name)),
    );
    const used = [...imports.map(({ path }) => path), ...nested];
    assert.ok(sheets.length > 0, "the scan is broken");
    assert.deepEqual(
      sheets.filter((file) => !used.includes(file)),
      [],
    );
  });

  it("keep pure code free of I/O, time and randomness", () => {
    const files = filesBelow("src", [".ts"]).filter(
      (file) =>
        !TEST_CODE.test(file) &&
        [...PURE_MODULES, ...PURE_FOLDERS].some((folder) => file.startsWith(`src/${folder}/`)),
    );
    assert.ok(files.length > 30, "the scan is broken");
    for (const file of files) {
      assert.equal(IMPURE.exec(withoutComments(read(file)))?.[0], undefined, file);
      for (const specifier of importsOf(read(file).replaceAll(PURE_KUBE_IMPORT, ""))) {
        const path = resolveImport(file, specifier);
        const allowed =
          path === undefined
            ? PURE_LIBRARIES[moduleOf(file)]?.includes(specifier)
            : [moduleOf(file), ...PURE_MODULES].includes(moduleOf(path));
        assert.ok(allowed, `${file} imports ${specifier}`);
      }
    }
  });

  it("are found in every form, but not in comments", () => {
    const text = [
      'import a from "./a.ts";',
      'import {\n  b,\n  type C,\n} from "./b.ts";',
      'export * from "./c.ts";',
      'import "./d.ts";',
      'const e = await import("./e.ts");',
      '// import x from "./x.ts";',
      '/* export * from "./y.ts"; */',
      'const url = "http://z"; import type f from "./f.ts";',
    ].join("\n");
    assert.deepEqual(importsOf(text).sort(), ["./a.ts", "./b.ts", "./c.ts", "./d.ts", "./e.ts", "./f.ts"]);
  });
});
