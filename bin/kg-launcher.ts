/**
 * The `kg` that npm installs. It is a Node.js script, so that `kg plan` runs on any system. For daemons it
 * execs bin/kg to get its memory options. Without `process.execve` it runs them directly, because a waiting
 * parent process would cost more memory than the options save.
 */
import { existsSync } from "node:fs";
import { createRequire } from "node:module";
import { join } from "node:path";

type Execve = (file: string, args: readonly string[], env: NodeJS.ProcessEnv) => never;

const SHELL = "/bin/sh";
const ONE_SHOT = ["plan", "help", "version", "--help", "-h", "--version"];

const args = process.argv.slice(2);
const execve: Execve | undefined = Reflect.get(process, "execve");
const isDaemon = !args.slice(0, 2).some((arg) => ONE_SHOT.includes(arg));

if (isDaemon && process.platform === "linux" && execve !== undefined && existsSync(SHELL)) {
  execve(SHELL, [SHELL, join(__dirname, "../bin/kg"), ...args], {
    ...process.env,
    KILOMESH_NODE: process.execPath,
  });
}
// As in bin/kg. libuv reads it when the thread pool is first used.
process.env.UV_THREADPOOL_SIZE = "12";
createRequire(__filename)("./kg.cjs");
