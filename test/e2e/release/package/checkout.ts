/** A copy of the working tree as a git repository, without dependencies or build products. */
import { execFileSync } from "node:child_process";
import { cpSync, existsSync } from "node:fs";
import { join } from "node:path";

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
