// Bundles and runs the benchmarks. The programs must be built. `make bench` and `make prove` both call this.
// usage: node scripts/bench.mjs [NAME...]     see bench/main.ts
import { spawnSync } from "node:child_process";
import { dirname, join } from "node:path";
import { build } from "esbuild";

const root = dirname(import.meta.dirname);
const program = join(root, ".build/bench.cjs");
await build({
  entryPoints: [join(root, "bench/main.ts")],
  outfile: program,
  bundle: true,
  platform: "node",
  // It reads its own files at run time.
  external: ["playwright-core"],
  target: "node20",
  define: { KILOMESH_VERSION: '"bench"' },
  logLevel: "warning",
});
// The heap must hold the half a million Peers of the fake API servers.
const args = ["--max-old-space-size=4096", program, ...process.argv.slice(2)];
process.exit(spawnSync(process.execPath, args, { cwd: root, stdio: "inherit" }).status ?? 1);
