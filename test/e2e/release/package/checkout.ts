/** Makes a copy of the working tree, and the npm package from it. */
import { execFileSync } from "node:child_process";
import { cpSync, existsSync, rmSync } from "node:fs";
import { join } from "node:path";

/** Leaves only the tarball and its installation in `work`, and returns the folder of the commands. */
export function installTarball(work: string): string {
  const source = join(work, "source");
  const npm = (...args: string[]) =>
    execFileSync("npm", args, { cwd: work, encoding: "utf8", stdio: "pipe" });
  rmSync(work, { recursive: true, force: true });
  copyCheckout(source);
  const tarball = npm("pack", "--silent", source).trim();
  rmSync(source, { recursive: true });
  npm("install", "--global", `--prefix=${work}/prefix`, "--offline", "--ignore-scripts", join(work, tarball));
  return join(work, "prefix/bin");
}

/** The copy is a git repository, without dependencies or build products. */
export function copyCheckout(folder: string): void {
  const files = execFileSync("git", ["ls-files", "-z", "--cached", "--others", "--exclude-standard"], {
    encoding: "utf8",
  });
  for (const file of files.split("\0").filter(existsSync))
    cpSync(file, join(folder, file), { verbatimSymlinks: true });
  const settings = ["user.name=test", "user.email=test@example.com", "commit.gpgsign=false"].flatMap(
    (setting) => ["-c", setting],
  );
  for (const args of [["init"], ["add", "--all"], ["commit", "--no-verify", "--message=copy"]])
    execFileSync("git", [...settings, ...args], { cwd: folder, stdio: "pipe" });
}
