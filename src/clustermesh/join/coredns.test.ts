import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { type CoreDns, coreDnsProblems } from "./coredns.ts";
import { applyEdit, undoEdit } from "./corefile.ts";

const corefileWith = (plugin: string, zone = ".:53") =>
  `${zone} {\n    health {\n        lameduck 5s\n    }\n    ${plugin}\n    forward . {$UPSTREAM}\n}\n`;

const CONFIGURED: CoreDns = {
  deployment: "coredns",
  serviceAccount: "coredns",
  version: "1.12.2",
  configMap: "coredns",
  corefile: corefileWith("kubernetes cluster.local clusterset.local {\nmulticluster clusterset.local.\n}"),
  otherFiles: [],
  mayReadImports: true,
  mountsCustom: false,
  nodeLocal: undefined,
};

const kinds = (changes: Partial<CoreDns>) =>
  coreDnsProblems({ ...CONFIGURED, ...changes }).map(({ kind }) => kind);
const editOf = (corefile: string) => coreDnsProblems({ ...CONFIGURED, corefile })[0]?.lines;

describe("CoreDNS's problems with imported Services", () => {
  it("are none if it is configured, or if its version and permissions are unknown", () => {
    assert.deepEqual(kinds({}), []);
    assert.deepEqual(kinds({ version: undefined, mayReadImports: undefined }), []);
    assert.deepEqual(kinds({ corefile: "import custom/*.server", otherFiles: [CONFIGURED.corefile] }), []);
  });

  it("list the Corefile after what it depends on", () => {
    const corefile = corefileWith("# multicluster clusterset.local");
    assert.deepEqual(kinds({ corefile, version: "1.9.10", mayReadImports: false }), [
      "too-old",
      "no-permission",
      "no-multicluster",
    ]);
    assert.deepEqual(kinds({ version: "1.12.1" }), ["too-old"]);
    assert.deepEqual(kinds({ version: "1.12.10" }), []);
  });

  it("include a NodeLocal DNSCache that lacks the zone", () => {
    const withCache = (zones: string, upstream: string) => {
      const cluster = [zones, "in-addr.arpa:53"].map(
        (zone) => `${zone} {\nforward . 10.96.0.10 {\nforce_tcp\n}\n}\n`,
      );
      return kinds({
        nodeLocal: { configMap: "", corefile: `${cluster.join("")}.:53 {\nforward . ${upstream}\n}` },
      });
    };
    assert.deepEqual(withCache("cluster.local:53", "/etc/resolv.conf"), ["node-local"]);
    assert.deepEqual(withCache("cluster.local:53 clusterset.local:53", "/etc/resolv.conf"), []);
    assert.deepEqual(withCache("cluster.local:53", "10.96.0.10"), []);
  });

  it("include another server block for the zone, which takes its queries", () => {
    const other = "clusterset.local:53 {\n    forward . 10.96.0.53\n}\n";
    assert.deepEqual(kinds({ otherFiles: [other] }), ["other-block"]);
    assert.deepEqual(kinds({ corefile: other + corefileWith("kubernetes") }), [
      "other-block",
      "no-multicluster",
    ]);
    assert.deepEqual(
      kinds({ corefile: corefileWith("kubernetes { multicluster clusterset.local }", "clusterset.local") }),
      [],
    );
  });

  it("warn before the edit if the image has no version", () => {
    const [problem] = coreDnsProblems({ ...CONFIGURED, corefile: "", version: undefined });
    assert.match(problem?.fix ?? "", /^Check that it is 1\.12\.2 or newer/);
  });
});

describe("the Corefile edit", () => {
  it("adds the zone after the cluster domain, and the option", () => {
    assert.deepEqual(editOf(corefileWith("kubernetes k8s.example in-addr.arpa { # ours\nttl 30\n}")), [
      "- kubernetes k8s.example in-addr.arpa { # ours",
      "+ kubernetes k8s.example in-addr.arpa clusterset.local {",
      "+     multicluster clusterset.local",
    ]);
  });

  it("exempts the zone from the cache where the cluster domain is exempt", () => {
    const cache = "cache 30 {\ndisable success example.com\ndisable denial cluster.local\n}";
    assert.deepEqual(editOf(corefileWith(`kubernetes cluster.local {\n}\n${cache}`))?.slice(3), [
      "- disable denial cluster.local",
      "+ disable denial cluster.local clusterset.local",
    ]);
  });

  it("completes an edit that added the option but not the zone", () => {
    assert.deepEqual(editOf(corefileWith("kubernetes cluster.local {\nmulticluster clusterset.local\n}")), [
      "- kubernetes cluster.local {",
      "+ kubernetes cluster.local clusterset.local {",
    ]);
  });

  it("goes in coredns-custom where the distribution would revert the Corefile", () => {
    const corefile = `${corefileWith("kubernetes cluster.local {\n}")}import /etc/coredns/custom/*.server\n`;
    const [{ fix = "", lines = [] } = {}] = coreDnsProblems({ ...CONFIGURED, corefile, mountsCustom: true });
    assert.match(fix, /clusterset\.server to ConfigMap kube-system\/coredns-custom/);
    assert.equal(lines[0], "+ clusterset.local:53 {");
    assert.deepEqual(kinds({ corefile, otherFiles: [lines.map((line) => line.slice(2)).join("\n")] }), []);
  });

  it("adds missing braces, and does not repeat the zone", () => {
    assert.deepEqual(editOf(corefileWith("kubernetes cluster.local clusterset.local"))?.slice(1), [
      "+ kubernetes cluster.local clusterset.local {",
      "+     multicluster clusterset.local",
      "+ }",
    ]);
  });

  it("adds a server block if the plugin's own block does not get the zone, or it lists no zones", () => {
    for (const corefile of [
      corefileWith("kubernetes cluster.local", "cluster.local:5353"),
      corefileWith("kubernetes", ".:5353"),
    ])
      assert.deepEqual(editOf(corefile)?.slice(0, 2), [
        "+ clusterset.local:5353 {",
        "+     kubernetes clusterset.local {",
      ]);
  });
});

describe("an edit of the Corefile", () => {
  const edited = (corefile: string) => applyEdit(corefile, editOf(corefile) ?? assert.fail("no edit"));

  it("makes CoreDNS serve the zone, and is undone exactly", () => {
    const cache = "cache 30 {\n\tdisable denial cluster.local\n    }";
    const plugins = [
      `kubernetes cluster.local {\n\tpods insecure\n    }\n    ${cache}`,
      "kubernetes\tcluster.local # $& here",
      "kubernetes",
    ];
    for (const corefile of plugins.flatMap((plugin) => [
      corefileWith(plugin),
      corefileWith(plugin).replaceAll("\n", "\r\n"),
      corefileWith(plugin).trim(),
    ])) {
      const { text, replacements } = edited(corefile) ?? assert.fail(corefile);
      assert.deepEqual(kinds({ corefile: text }), [], text);
      assert.equal(undoEdit(text, replacements), corefile);
      assert.equal(undoEdit(`# later\n${text}`, replacements), `# later\n${corefile}`);
    }
  });

  it("is not made if its line is ambiguous, and not undone if its lines have changed", () => {
    const corefile = corefileWith("kubernetes cluster.local");
    assert.equal(edited(corefileWith("kubernetes cluster.local", "other:53") + corefile), undefined);
    const { text = "", replacements } = edited(corefile) ?? {};
    assert.equal(undoEdit(text.replace("multicluster", "ttl 5\nmulticluster"), replacements), undefined);
  });
});
