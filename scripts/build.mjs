// Bundles the programs into dist/ and compiles the netlink addon. Idempotent; prints one line per product.
// usage: node scripts/build.mjs [--package] [FOLDER]
//   FOLDER     instead of dist/
//   --package  for the npm package: one addon per architecture that this machine can compile for, which may be none
//   CC         in the environment: the compiler; without --package it may be a cross compiler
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
  "kg-webhook",
  "kg-tools",
  "kg-launcher",
  "kgctl",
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
const ownCompiler = process.env.CC ?? "cc";
mkdirSync(folder, { recursive: true });

await bundlePrograms();
if (process.platform !== "linux")
  console.error("skipped the netlink addon: only the agent and the lab use it, on Linux");
else if (values.package) buildPackageAddons();
else {
  const failure = buildAddon("netlink.node", ownCompiler);
  if (failure !== undefined) {
    console.error(`cannot build the netlink addon: ${failure}`);
    process.exit(1);
  }
}

/** One CommonJS file per program, without comments and blanks: starts twice as fast and needs 20 MB less than loose modules. */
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
    // Names stay as they are written: esbuild's way to keep them besides costs a call for each function that is made while the program runs.
    minifyWhitespace: true,
    minifySyntax: true,
    platform: "node",
    format: "cjs",
    target: "node20",
    define: { KILOMESH_VERSION: JSON.stringify(version) },
    logLevel: "warning",
  });
  for (const { path, contents } of outputFiles) {
    replace(path, contents, 0o755);
    console.log(`built ${path}`);
  }
  for (const { entryPoint, inputs } of Object.values(metafile.outputs))
    copyNotices(/([\w-]+)\.ts$/.exec(entryPoint)[1], Object.keys(inputs));
}

/** The licence of each library in a program, and its name and version for SBOM tools. */
function copyNotices(program, inputs) {
  const libraries = inputs.flatMap((input) => /^.*node_modules\/(?:@[^/]+\/)?[^/]+/.exec(input) ?? []);
  for (const library of new Set(libraries)) {
    const source = resolve(root, library);
    const { name, version, license } = JSON.parse(readFileSync(join(source, "package.json"), "utf8"));
    const target = join(folder, "notices", program, name);
    mkdirSync(target, { recursive: true });
    replace(join(target, "package.json"), JSON.stringify({ name, version, license }));
    for (const file of readdirSync(source).filter((entry) => /^(licen[cs]e|notice)/i.test(entry)))
      replace(join(target, file), readFileSync(join(source, file)));
  }
}

/** By one rename: a program that starts just now, in a test beside, reads the old one or the new one. */
function replace(path, contents, mode = 0o644) {
  const whole = `${path}.${process.pid}`;
  writeFileSync(whole, contents, { mode });
  renameSync(whole, path);
}

function buildPackageAddons() {
  for (const [arch, compiler] of Object.entries({ ...CROSS_COMPILERS, [process.arch]: ownCompiler })) {
    const failure = buildAddon(`netlink-${arch}.node`, compiler);
    if (failure !== undefined && arch === process.arch)
      console.error(`skipped the netlink addon, so the agent and the lab will not run: ${failure}`);
  }
}

/**
 * The addon links against nothing: every symbol it needs is in the node process, so one file serves all Node versions.
 * @returns why it could not be built
 */
function buildAddon(name, compiler) {
  const source = join(root, "src/linux/netlink/addon.c");
  const product = join(folder, name);
  if (existsSync(product) && statSync(product).mtimeMs > statSync(source).mtimeMs) return undefined;
  rmSync(product, { force: true });
  const headers = [
    join(dirname(process.execPath), "../include/node"),
    "/usr/include/node",
    "/usr/include/nodejs/src",
  ];
  const include = headers.find((place) => existsSync(join(place, "node_api.h")));
  if (include === undefined)
    return `node_api.h not found in ${headers.join(", ")} (install libnode-dev, or run scripts/install.sh)`;
  const flags = "-O2 -Wall -Wextra -Werror -shared -fPIC -nodefaultlibs -nostartfiles -DNAPI_VERSION=8".split(
    " ",
  );
  const run = spawnSync(compiler, [...flags, `-I${include}`, "-o", product, source], { stdio: "inherit" });
  if (run.error !== undefined)
    return `${compiler} cannot be run: ${run.error.message} (install gcc, or run scripts/install.sh)`;
  if (run.status !== 0) return `${compiler} ended with exit code ${run.status}`;
  console.log(`built ${product}`);
  return undefined;
}
