/** The VitePress site. The build checks that linked pages and files exist; these tests check the anchors. */
import assert from "node:assert/strict";
import { execFileSync, spawnSync } from "node:child_process";
import {
  cpSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { join } from "node:path";
import { after, before, describe, it } from "node:test";
import { runInNewContext } from "node:vm";

const RELEASES = ["36eba79", "6704dade"];

const REDIRECT = /<script>(location\.replace.*)<\/script>/;

interface Page {
  readonly html: string;
  readonly ids: ReadonlySet<string>;
  /** Internal links in the page's own text, without the sidebar. Paths are relative to the site's root. */
  readonly links: readonly { readonly path: string; readonly anchor: string }[];
}

/** Pages by their path in the site. */
type Site = ReadonlyMap<string, Page>;

describe("the documentation site", () => {
  let site: Site;

  before(() => {
    const { status, stderr } = spawnSync("npm", ["run", "--silent", "docs:build"], { encoding: "utf8" });
    assert.equal(status, 0, stderr);
    site = readSite("dist/docs");
  });

  it("has every page and every linked file", () => {
    for (const page of ["index.html", "network/topology.html", "reference/kg.html"])
      assert.ok(site.has(page), page);
    const paths = [...site.values()].flatMap(({ links }) => links.map(({ path }) => path));
    assert.ok(paths.includes("files/deploy/kubeadm.yaml.txt"));
    assert.deepEqual(
      paths.filter((path) => !existsSync(join("dist/docs", path))),
      [],
    );
  });

  it("has no link to a missing heading", () => {
    assert.deepEqual(deadAnchors(site), []);
  });

  it("has no page that is unreachable from the index", () => {
    assert.deepEqual(unreachablePages(site), []);
  });

  for (const release of RELEASES) {
    it(`serves every page of release ${release}, and the links in its programs and charts`, () => {
      const git = (...args: string[]) => execFileSync("git", args, { encoding: "utf8" });
      const text =
        git("ls-tree", "-r", "--name-only", release, "docs") +
        git("grep", "-h", "docs/", release, "--", "src", "charts", "deploy");
      const links = new Set(text.match(/(?<=\bdocs\/)[\w/-]+\.md(#[\w-]+)?/g));
      assert.ok(links.has("topology.md") && links.has("alerts.md#kilomeshpeerssilent"));
      const dead = [...links].filter((link) => {
        const { pathname, hash } = follow("dist/docs", link.replace(".md", ".html"));
        const page = site.get(pathname.slice(1));
        return page === undefined || (hash !== "" && !page.ids.has(hash.slice(1)));
      });
      assert.deepEqual(dead, []);
    });
  }
});

describe("the site's configuration, on sample pages", () => {
  let root: string;
  let site: Site;

  before(() => {
    // Inside the checkout, so that the configuration can import from node_modules.
    root = mkdtempSync(".build/site-");
    mkdirSync(join(root, "docs"));
    cpSync("docs/.vitepress", join(root, "docs/.vitepress"), { recursive: true });
    writeFileSync(join(root, "package.json"), '{"type": "module"}');
    const { status, stderr } = build({
      "index.md": "# Start\n\n## Guides\n\n- [First page](one.md)\n",
      "moved.md": "| Old path | Page |\n|---|---|\n| `old/two.md` | [One](one.md#twice) |\n",
      "one.md": [
        "# What `kg` does, and why",
        "## Twice",
        "## Twice",
        "## 1.2 `--flag_name`",
        "[good](#twice-1) [bad](index.md#nowhere) [file](../package.json) `{{ .Values.port }}`",
      ].join("\n\n"),
      "orphan.md": "# Orphan\n",
    });
    assert.equal(status, 0, stderr);
    site = readSite(join(root, "dist/docs"));
  });

  after(() => rmSync(root, { recursive: true }));

  it("gives headings the same anchors as GitHub", () => {
    for (const id of ["what-kg-does-and-why", "twice", "twice-1", "12---flag_name"])
      assert.ok(site.get("one.html")?.ids.has(id), id);
  });

  it("takes the sidebar from the index", () => {
    assert.match(site.get("orphan.html")?.html ?? "", />Guides<.*href="\/one\.html".*>First page</s);
  });

  it("leaves template syntax in inline code unevaluated", () => {
    assert.ok(site.get("one.html")?.html.includes("<code>{{ .Values.port }}</code>"));
  });

  it("detects a dead anchor and an unreachable page", () => {
    assert.deepEqual(deadAnchors(site), ["one.html: index.html#nowhere"]);
    assert.deepEqual(unreachablePages(site), ["moved.html", "orphan.html"]);
  });

  it("redirects a moved page, and keeps the anchor of the old address", () => {
    const folder = join(root, "dist/docs");
    assert.equal(follow(folder, "old/two.html").href, "file:///one.html#twice");
    assert.equal(follow(folder, "old/two.html#twice-1").href, "file:///one.html#twice-1");
  });

  for (const [target, message] of [
    ["two.md", /dead link \.\/two in file one\.md/],
    ["../no/file.yaml", /dead link in docs\/one\.md: \.\.\/no\/file\.yaml/],
  ] as const) {
    it(`fails the build for a link to the missing ${target}`, () => {
      const { status, stdout, stderr } = build({ "one.md": `# One\n\n[link](${target})\n` });
      assert.equal(status, 1);
      assert.match(stdout + stderr, message);
    });
  }

  function build(pages: Readonly<Record<string, string>>) {
    for (const [page, text] of Object.entries(pages)) writeFileSync(join(root, "docs", page), text);
    const env = { ...process.env, NO_COLOR: "1" };
    return spawnSync("node_modules/.bin/vitepress", ["build", join(root, "docs")], { env, encoding: "utf8" });
  }
});

/** The address at which a browser ends up. It runs the script of a redirect. */
function follow(folder: string, address: string): URL {
  const url = new URL(address, "file:///");
  const file = join(folder, url.pathname);
  const script = existsSync(file) ? REDIRECT.exec(readFileSync(file, "utf8"))?.[1] : undefined;
  if (script === undefined) return url;
  return runInNewContext(script, { location: { hash: url.hash, replace: (to: string) => new URL(to, url) } });
}

function readSite(folder: string): Site {
  const files = readdirSync(folder, { recursive: true, encoding: "utf8" });
  const pages = files.filter((file) => file.endsWith(".html") && file !== "404.html");
  return new Map(
    pages.flatMap((page) => {
      const html = readFileSync(join(folder, page), "utf8");
      return REDIRECT.test(html) ? [] : [[page, parsePage(page, html)]];
    }),
  );
}

function parsePage(page: string, html: string): Page {
  const main = /<main\b.*<\/main>/s.exec(html)?.[0] ?? "";
  const values = (pattern: RegExp) => [...main.matchAll(pattern)].map(([, value = ""]) => value);
  const links = values(/<a\b[^>]* href="([^"]*)"/g)
    .map((href) => new URL(href, `file:///${page}`))
    .filter(({ protocol }) => protocol === "file:")
    .map(({ pathname, hash }) => ({
      path: decodeURI(pathname).replace(/\/$/, "/index.html").slice(1),
      anchor: decodeURI(hash.slice(1)),
    }));
  return { html, ids: new Set(values(/ id="([^"]+)"/g)), links };
}

function deadAnchors(site: Site): string[] {
  return [...site].flatMap(([page, { links }]) =>
    links
      .filter(({ path, anchor }) => anchor !== "" && !site.get(path)?.ids.has(anchor))
      .map(({ path, anchor }) => `${page}: ${path}#${anchor}`),
  );
}

function unreachablePages(site: Site): string[] {
  // Iterating over a Set also visits the entries that are added during the loop.
  const reached = new Set(["index.html"]);
  for (const page of reached) for (const { path } of site.get(page)?.links ?? []) reached.add(path);
  return [...site.keys()].filter((page) => !reached.has(page));
}
