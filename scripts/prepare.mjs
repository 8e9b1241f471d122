// npm's `prepare` script: builds dist/ for `npm pack`, and for an installation from a git URL or a folder.
import { execFileSync } from "node:child_process";
import { existsSync, lstatSync, mkdirSync, realpathSync, unlinkSync } from "node:fs";
import { dirname, join } from "node:path";

const root = dirname(import.meta.dirname);
const { env } = process;

undoLinkToClone();
// A global installation does not install the build tools.
if (!existsSync(join(root, "node_modules/esbuild"))) {
  const local = [
    "--global=false",
    "--location=project",
    `--prefix=${root}`,
    "--dry-run=false",
    "--include=dev",
  ];
  node(env.npm_execpath, "ci", ...local, "--ignore-scripts", "--no-audit", "--no-fund");
}
node("scripts/build.mjs", "--package");

/**
 * For a git URL, npm runs a second `npm install` in a temporary clone (pacote's lib/git.js). It inherits
 * --global, so it links the global package folder to the clone. The first npm would then unpack through the
 * link and delete the clone, leaving no working command.
 */
function undoLinkToClone() {
  if (env._PACOTE_NO_PREPARE_ !== undefined || env.npm_config_global_prefix === undefined) return;
  if (!/[\\/]git-clone[^\\/]+$/.test(root)) return;
  const lib = process.platform === "win32" ? "" : "lib";
  const target = join(env.npm_config_global_prefix, lib, "node_modules", env.npm_package_name);
  if (!existsSync(target) || !lstatSync(target).isSymbolicLink() || realpathSync(target) !== root) return;
  unlinkSync(target);
  mkdirSync(target);
}

/** Output goes to standard error, because scripts read the tarball's name from `npm pack`. */
function node(...args) {
  execFileSync(process.execPath, args, { cwd: root, stdio: ["ignore", 2, 2] });
}
