/**
 * Pages link to manifests, examples and source files, which VitePress does not publish. Each linked file is
 * copied to `files/PATH.txt` in the site. The suffix makes browsers display it instead of downloading it.
 */
import { cpSync, statSync } from "node:fs";
import { dirname, join, relative, resolve } from "node:path";
import { fileURLToPath } from "node:url";
import type { MarkdownEnv, MarkdownRenderer } from "vitepress";

const DOCS = fileURLToPath(new URL("..", import.meta.url));
const REPOSITORY = dirname(DOCS);

const linkedFiles = new Set<string>();

/** A markdown-it plugin that points links at the copies. It throws if a linked file does not exist. */
export function linkRepositoryFiles(markdown: MarkdownRenderer): void {
  markdown.core.ruler.push("repository-files", ({ tokens, env }) => {
    const { path: page }: MarkdownEnv = env;
    const links = tokens.flatMap(({ children }) => children ?? []).filter(({ type }) => type === "link_open");
    for (const link of links) {
      const [path = ""] = link.attrGet("href")?.split("#") ?? [];
      if (path === "" || /^[a-z]+:/.test(path)) continue;
      const file = resolve(dirname(page), decodeURI(path));
      // VitePress checks links between pages itself.
      if (file.startsWith(DOCS) && file.endsWith(".md")) continue;
      if (!statSync(file, { throwIfNoEntry: false })?.isFile())
        throw new Error(`dead link in ${relative(REPOSITORY, page)}: ${path} is not a file`);
      linkedFiles.add(file);
      link.attrSet("href", relative(dirname(page), join(DOCS, sitePath(file))));
    }
  });
}

export function copyLinkedFiles(outDir: string): void {
  for (const file of linkedFiles) cpSync(file, join(outDir, sitePath(file)));
}

function sitePath(file: string): string {
  // Many servers refuse paths with a leading dot, such as .github.
  return `files/${relative(REPOSITORY, file).replaceAll(/(?<=^|\/)\./g, "_")}.txt`;
}
