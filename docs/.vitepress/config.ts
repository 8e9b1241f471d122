import { readFileSync } from "node:fs";
import { type DefaultTheme, defineConfig } from "vitepress";
import { writeRedirects } from "./redirects.ts";
import { copyLinkedFiles, linkRepositoryFiles } from "./repository-files.ts";

// The pages are also read on GitHub, so the site follows GitHub where the two differ.
export default defineConfig({
  title: "Kilomesh",
  description: "One encrypted layer-3 network for Kubernetes",
  head: [["link", { rel: "icon", href: "/logo.svg" }]],
  outDir: "../dist/docs",
  cacheDir: "../.build/vitepress",
  ignoreDeadLinks: "localhostLinks",
  themeConfig: {
    logo: "/logo.svg",
    search: { provider: "local" },
    outline: [2, 3],
    sidebar: parseSidebar(readFileSync(new URL("../index.md", import.meta.url), "utf8")),
  },
  markdown: {
    anchor: { slugify: githubSlug },
    // Otherwise `{...}` at the end of a paragraph or table cell is parsed as HTML attributes.
    attrs: { disable: true },
    config(markdown) {
      markdown.use(linkRepositoryFiles);
      // v-pre stops Vue from evaluating Helm and Prometheus `{{ }}` templates in inline code.
      markdown.renderer.rules.code_inline = (tokens, index) =>
        `<code v-pre>${markdown.utils.escapeHtml(tokens[index]?.content ?? "")}</code>`;
    },
  },
  buildEnd: ({ outDir }) => {
    copyLinkedFiles(outDir);
    writeRedirects(outDir);
  },
});

/** Makes a group of each `##` heading in index.md, with the list items below it that link to a page. */
function parseSidebar(index: string): DefaultTheme.SidebarItem[] {
  const [, ...sections] = index.split(/^## /m);
  const groups = sections.map((section) => ({
    text: section.slice(0, section.indexOf("\n")),
    items: [...section.matchAll(/^- \[([^\]]+)\]\((?!\.\.)([^):#]+)\.md\)/gm)].map(([, text = "", page]) => ({
      text: text.replaceAll("`", ""),
      link: `/${page}`,
    })),
  }));
  return groups.filter(({ items }) => items.length > 0);
}

function githubSlug(heading: string): string {
  return heading
    .toLowerCase()
    .replaceAll(/[^\p{L}\p{N}\s_-]/gu, "")
    .replaceAll(/\s/g, "-");
}
