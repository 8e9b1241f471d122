// Bundles the programs and the dashboard's page, and compiles the netlink addon.
// usage: node scripts/build.mjs [--package] [FOLDER]
//   FOLDER     the output directory. Default: dist/
//   --package  for the npm package: build an addon for each architecture that has a compiler, possibly none
//   CC         in the environment: the C compiler. Without --package it may be a cross compiler
import { spawnSync } from "node:child_process";
import {
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  writeFileSync,
} from "node:fs";
import { dirname, join, resolve } from "node:path";
import { parseArgs } from "node:util";
import { build } from "esbuild";

const PROGRAMS = [
  "kg",
  "kg-agent",
  "kg-clustermesh",
  "kg-meshmesh",
  "kg-webhook",
  "kg-tools",
  "kg-pki",
  "kg-launcher",
  "kgctl",
  "kgctl-commands",
  "kubeconfig",
  "graphviz",
  "lab",
];
const CROSS_COMPILERS = { x64: "x86_64-linux-gnu-gcc", arm64: "aarch64-linux-gnu-gcc" };

const { values, positionals } = parseArgs({
  options: { package: { type: "boolean" } },
  allowPositionals: true,
});
const root = dirname(import.meta.dirname);
const version = JSON.parse(readFileSync(join(root, "package.json"), "utf8")).version;
const folder = resolve(positionals[0] ?? join(root, "dist"));
const hostCompiler = process.env.CC ?? "cc";
mkdirSync(folder, { recursive: true });

await Promise.all([bundlePrograms(), bundlePage()]);
if (process.platform !== "linux")
  console.error("skipped the netlink addon: only the agent and the lab use it, on Linux");
else if (values.package) buildPackageAddons();
else {
  const failure = buildAddon("netlink.node", hostCompiler);
  if (failure !== undefined) {
    console.error(`cannot build the netlink addon: ${failure}`);
    process.exit(1);
  }
}

/** One minified CommonJS file per program starts twice as fast as separate modules, and needs 20 MB less. */
async function bundlePrograms() {
  const { outputFiles, metafile } = await build({
    write: false,
    metafile: true,
    absWorkingDir: root,
    entryPoints: PROGRAMS.map((name) => ({ in: join(root, "bin", `${name}.ts`), out: name })),
    outdir: folder,
    outExtension: { ".js": ".cjs" },
    bundle: true,
    banner: { js: "#!/usr/bin/env node" },
    // Identifiers are not minified, because esbuild's keepNames would add a call for every closure created.
    minifyWhitespace: true,
    minifySyntax: true,
    platform: "node",
    format: "cjs",
    target: "node20",
    plugins: [{ name: "share-pki", setup: sharePki }],
    // import() of another bundle would start Node.js's ES module loader.
    supported: { "dynamic-import": false },
    define: { KILOMESH_VERSION: JSON.stringify(version) },
    logLevel: "warning",
  });
  for (const { path, contents } of outputFiles) {
    writeAtomically(path, contents, 0o755);
    console.log(`built ${path}`);
  }
  for (const { entryPoint, inputs } of Object.values(metafile.outputs))
    copyNotices(/([\w-]+)\.ts$/.exec(entryPoint)[1], Object.keys(inputs));
}

/** Each copy of the X.509 library would add about 80 kB to the npm package. */
function sharePki({ onResolve }) {
  onResolve({ filter: /\/pki\/index\.ts$/ }, ({ importer }) =>
    importer.endsWith("kg-pki.ts") ? undefined : { path: "./kg-pki.cjs", external: true },
  );
}

/** The page has its own files, so that only `kgctl dashboard` reads them. */
async function bundlePage() {
  const { outputFiles, metafile } = await build({
    write: false,
    metafile: true,
    absWorkingDir: root,
    entryPoints: {
      page: "./src/dashboard/page/main.tsx",
      index: "./src/dashboard/server/static/index.html",
      icon: "./src/dashboard/server/static/icon.svg",
    },
    loader: { ".html": "copy", ".svg": "copy" },
    outdir: join(folder, "dashboard"),
    bundle: true,
    minify: true,
    format: "esm",
    target: "es2023",
    logLevel: "warning",
  });
  mkdirSync(join(folder, "dashboard"), { recursive: true });
  for (const { path, contents } of outputFiles) writeAtomically(path, contents);
  console.log(`built ${join(folder, "dashboard")}`);
  copyNotices("kgctl-dashboard", Object.keys(metafile.inputs));
}

/** Copies the license of each bundled library, with its name and version for SBOM tools. */
function copyNotices(program, inputs) {
  const libraries = inputs.flatMap((input) => /^.*node_modules\/(?:@[^/]+\/)?[^/]+/.exec(input) ?? []);
  for (const library of new Set(libraries)) {
    const source = resolve(root, library);
    const { name, version, license } = JSON.parse(readFileSync(join(source, "package.json"), "utf8"));
    const target = join(folder, "notices", program, name);
    mkdirSync(target, { recursive: true });
    writeAtomically(join(target, "package.json"), JSON.stringify({ name, version, license }));
    for (const file of readdirSync(source).filter((entry) => /^(licen[cs]e|notice)/i.test(entry)))
      writeAtomically(join(target, file), readFileSync(join(source, file)));
  }
}

/** Writes by rename, so that a program that a concurrent test starts never reads a partial file. */
function writeAtomically(path, contents, mode = 0o644) {
  const temporary = `${path}.${process.pid}`;
  writeFileSync(temporary, contents, { mode });
  renameSync(temporary, path);
}

function buildPackageAddons() {
  for (const [arch, compiler] of Object.entries({ ...CROSS_COMPILERS, [process.arch]: hostCompiler })) {
    const failure = buildAddon(`netlink-${arch}.node`, compiler);
    if (failure !== undefined && arch === process.arch)
      console.error(`skipped the netlink addon, so the agent and the lab will not run: ${failure}`);
  }
}

/**
 * The addon links no libraries and takes its symbols from the node process, so one file works with every
 * Node.js version.
 * @returns the reason for a failure, or undefined on success
 */
function buildAddon(name, compiler) {
  const source = join(root, "src/linux/netlink/addon.c");
  const output = join(folder, name);
  if (existsSync(output) && statSync(output).mtimeMs > statSync(source).mtimeMs) return undefined;
  rmSync(output, { force: true });
  const headers = [
    join(dirname(process.execPath), "../include/node"),
    "/usr/include/node",
    "/usr/include/nodejs/src",
  ];
  const include = headers.find((directory) => existsSync(join(directory, "node_api.h")));
  if (include === undefined)
    return `node_api.h not found in ${headers.join(", ")} (install libnode-dev, or run scripts/install.sh)`;
  const flags = "-O2 -Wall -Wextra -Werror -shared -fPIC -nodefaultlibs -nostartfiles -DNAPI_VERSION=8".split(
    " ",
  );
  // A Node.js that links libuv dynamically, such as conda-forge's, has uv.h one directory higher.
  const search = [`-I${include}`, "-idirafter", dirname(include)];
  const run = spawnSync(compiler, [...flags, ...search, "-o", output, source], { stdio: "inherit" });
  if (run.error !== undefined)
    return `cannot run ${compiler}: ${run.error.message} (install gcc, or run scripts/install.sh)`;
  if (run.status !== 0) return `${compiler} exited with code ${run.status}`;
  console.log(`built ${output}`);
  return undefined;
}
