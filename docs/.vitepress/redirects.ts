/** Redirects the old addresses in the table of moved.md. They are HTML files, so any static host serves them. */
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join, relative } from "node:path";

const ROW = /^\| `([^`]+)\.md` \| \[[^\]]+\]\(([^)#]+)\.md(#[^)]+)?\) \|$/gm;

export function writeRedirects(outDir: string): void {
  const table = readFileSync(new URL("../moved.md", import.meta.url), "utf8");
  for (const [, from = "", to = "", anchor = ""] of table.matchAll(ROW)) {
    const file = join(outDir, `${from}.html`);
    mkdirSync(dirname(file), { recursive: true });
    // "wx" fails the build if a redirect would replace a page.
    writeFileSync(file, redirectPage(`${relative(dirname(from), to)}.html`, anchor), { flag: "wx" });
  }
}

/** A refresh alone would lose the anchor of the old address, which selects an alert's runbook. */
function redirectPage(page: string, defaultAnchor: string): string {
  return `<!doctype html>
<title>Moved</title>
<script>location.replace("${page}" + (location.hash || "${defaultAnchor}"))</script>
<noscript><meta http-equiv="refresh" content="0; url=${page}${defaultAnchor}"></noscript>
<a href="${page}${defaultAnchor}">This page has moved.</a>
`;
}
