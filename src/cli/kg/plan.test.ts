import assert from "node:assert/strict";
import { readFile, writeFile } from "node:fs/promises";
import { describe, it } from "node:test";
import { BEHIND_NAT, kg, MISTAKES, TWO_LOCATIONS } from "./program.test-kit.ts";

/** Expected output is in test/golden. UPDATE_GOLDEN=1 rewrites it. */
const GOLDEN: Readonly<Record<string, readonly string[]>> = {
  "two-places.a1.txt": ["-f", TWO_LOCATIONS, "--encapsulate=never", "--hostname=a1"],
  "two-places.a2.txt": ["-f", TWO_LOCATIONS, "--encapsulate=never", "--hostname=a2"],
  "two-places.a1.json": ["-f", TWO_LOCATIONS, "--encapsulate=never", "--hostname=a1", "-o", "json"],
  "two-places.a2.always.txt": ["-f", TWO_LOCATIONS, "--hostname=a2"],
  "two-places.b1.cross.txt": [
    "-f",
    TWO_LOCATIONS,
    "--mesh-granularity=cross",
    "--encapsulate=never",
    "--hostname=b1",
  ],
  "behind-nat.a1.txt": [
    "-f",
    BEHIND_NAT,
    "--encapsulate=never",
    "--hostname=a1",
    "--service-cidr=10.96.0.0/12",
  ],
  "behind-nat.lap.txt": ["-f", BEHIND_NAT, "--encapsulate=never", "--peer=lap"],
  "behind-nat.lap.json": ["-f", BEHIND_NAT, "--encapsulate=never", "--peer=lap", "-o=json"],
  "behind-nat.against.txt": [
    "-f",
    BEHIND_NAT,
    "--encapsulate=never",
    "--hostname=a1",
    "--against",
    TWO_LOCATIONS,
  ],
  "behind-nat.against.json": ["-f", BEHIND_NAT, "--hostname=a1", "--against", TWO_LOCATIONS, "-o=json"],
  "behind-nat.lap.conf": ["-f", BEHIND_NAT, "--peer=lap", "-o=conf"],
  "mistakes.a.txt": ["-f", MISTAKES, "--encapsulate=never", "--hostname=a"],
  "mistakes.c.txt": ["-f", MISTAKES, "--hostname=c"],
  "mistakes.b.full.txt": ["-f", MISTAKES, "--mesh-granularity=full", "--hostname=b"],
};

describe("kg plan", () => {
  for (const [file, args] of Object.entries(GOLDEN)) {
    it(`prints ${file}`, async () => {
      const { status, stdout, stderr } = await kg(["plan", ...args]);
      assert.deepEqual({ status, stderr }, { status: 0, stderr: "" });
      const path = `test/golden/${file}`;
      if (process.env.UPDATE_GOLDEN !== undefined) await writeFile(path, stdout);
      assert.equal(stdout, await readFile(path, "utf8"));
    });
  }

  it("lists the problems of a host that is in the mesh", async () => {
    const annotations = {
      "kilo.squat.ai/endpoint": "198.51.100.1:51820",
      "kilo.squat.ai/key": Buffer.alloc(32, 1).toString("base64"),
      "kilo.squat.ai/last-seen": "1700000000",
    };
    const spec = { podCIDR: "10.244.0.0/24", podCIDRs: ["10.244.0.0/24", "fd00:42::/64"] };
    const node = { apiVersion: "v1", kind: "Node", metadata: { name: "a", annotations }, spec };
    const { stdout } = await kg(["plan", "-f", "-", "--hostname=a"], JSON.stringify(node));
    assert.match(stdout, /Problems:\n {2}Host a: pod CIDR fd00:42::\/64 is not used/);
  });

  it("the order of objects does not matter", async () => {
    const documents = (await readFile(MISTAKES, "utf8")).split("\n---\n");
    const [comment = "", ...objects] = documents;
    const turned = [comment, ...objects.reverse()].join("\n---\n");
    const forward = await kg(["plan", "-f", MISTAKES, "--hostname=a"]);
    const backward = await kg(["plan", "-f", "-", "--hostname=a"], turned);
    assert.equal(forward.status, 0);
    assert.equal(backward.stdout, forward.stdout);
  });

  it("shows the routes of add-on mode, and no IPIP link beside flannel", async () => {
    const flags = ["--compatibility=flannel", "--cni=false", "--local=false"];
    const { stdout } = await kg(["plan", "-f", TWO_LOCATIONS, "--hostname=a2", ...flags]);
    assert.match(stdout, /10\.244\.2\.128\/25 via 10\.244\.0\.0 dev tunnel/);
    assert.doesNotMatch(stdout, /tunnel up|does not support/);
  });

  it("exits with 3 for a node or Peer that is not in the mesh, and still prints the plan", async () => {
    const text = await readFile(BEHIND_NAT, "utf8");
    const keyless = text.replace(/kilo.squat.ai\/key: "AQEB.*/, 'kilo.squat.ai/key: ""');
    for (const output of ["text", "json"]) {
      const { status, stdout, stderr } = await kg(
        ["plan", "-f", "-", "--hostname=a1", `-o=${output}`],
        keyless,
      );
      assert.equal(status, 3);
      assert.ok(stdout.includes("unreachable"), stdout);
      assert.match(stderr, /^kg: Node a1 is not in the mesh: .*kilo\.squat\.ai\/key.*\n$/);
    }
    const { stdout } = await kg(["plan", "-f", "-", "--hostname=a1"], keyless);
    assert.equal(
      stdout.match(/kilo\.squat\.ai\/key/g)?.length,
      2,
      `headline and Node, not three times\n${stdout}`,
    );
    const peer = await kg(["plan", "-f", "-", "--peer=lap"], text.replace("10.5.0.1/32", "10.5.0/32"));
    assert.equal(peer.status, 3);
    assert.match(peer.stderr, /^kg: Peer lap is not in the mesh/);
    assert.match(peer.stdout, /^Peer lap is not in the mesh;/);
  });

  it("wraps text at 100 columns, except configuration lines", async () => {
    for (const file of Object.keys(GOLDEN).filter((name) => name.endsWith(".txt"))) {
      const lines = (await readFile(`test/golden/${file}`, "utf8")).split("\n");
      assert.deepEqual(
        lines.filter((line) => line.length > 100 && !line.includes("AllowedIPs = ")),
        [],
      );
    }
  });

  it("lists unresolved names, and resolves them with --resolve", async () => {
    const named = (await readFile(TWO_LOCATIONS, "utf8")).replace(
      "203.0.113.1:51820",
      "b1.example.com:51820",
    );
    const args = ["plan", "-f", "-", "--hostname=a1"];
    const without = await kg(args, named);
    assert.match(
      without.stdout,
      /\n {2}b1\.example\.com: endpoint of Node b1 \(pass --resolve b1\.example\.com=IP\)\n/,
    );
    assert.doesNotMatch(without.stdout, /Endpoint =/);
    assert.match(
      without.stdout,
      /# Node b1, leader of .*; no endpoint, so it must initiate the handshake\n {2}\[Peer\]/,
    );
    const resolved = await kg([...args, "--resolve=b1.example.com=203.0.113.1"], named);
    assert.match(resolved.stdout, /Endpoint = 203\.0\.113\.1:51820/);
    assert.doesNotMatch(resolved.stdout, /b1\.example\.com/);
  });

  it("plans at the newest check-in, or at --now", async () => {
    const args = ["plan", "-f", TWO_LOCATIONS, "--hostname=a1"];
    assert.doesNotMatch((await kg(args)).stdout, /node-stale/);
    const later = await kg([...args, "--now=1700000060"]);
    assert.match(later.stdout, /Node b1: .*\s\(node-stale\)/s);
  });

  it("counts and ignores other kinds", async () => {
    const pod = "apiVersion: v1\nkind: Pod\nmetadata: {name: p}\n---\n";
    const { stdout } = await kg(["plan", "-f", TWO_LOCATIONS, "-f", "-", "--hostname=a1"], pod);
    assert.match(stdout, /\n {2}ignored 1 object of kind Pod\n/);
  });

  it("preshared keys of the input are not printed", async () => {
    const psk = "CAgICAgICAgICAgICAgICAgICAgICAgICAgICAgICAg=";
    const text = `${await readFile(BEHIND_NAT, "utf8")}  presharedKey: ${psk}\n`;
    for (const more of [
      ["--hostname=a1"],
      ["--hostname=a1", "-o=json"],
      ["--peer=lap"],
      ["--peer=lap", "-o=json"],
    ]) {
      const { status, stdout } = await kg(["plan", "-f", "-", ...more], text);
      assert.equal(status, 0);
      assert.ok(stdout.includes("(hidden)") && !stdout.includes(psk), stdout);
    }
  });

  it("rejects unusable input with one line", async () => {
    const table: [string[], number, RegExp][] = [
      [
        ["-f", TWO_LOCATIONS, "--hostname=z9"],
        1,
        /^kg: cannot plan: no Node named z9 in docs.*\(found a1, a2, b1\)\n$/,
      ],
      [["-f", TWO_LOCATIONS, "--peer=lap"], 1, /^kg: cannot plan: no Peer named lap in .*\(found none\)\n$/],
      [
        ["-f", BEHIND_NAT, "--hostname=a1", "--against", MISTAKES],
        1,
        /no Node named a1 in docs\/examples\/mistakes.yaml/,
      ],
      [["-f", "no/such.yaml", "--hostname=a1"], 1, /^kg: cannot read no\/such.yaml: no such file\n$/],
      [["-f", "bin", "--hostname=a1"], 1, /^kg: cannot read bin: the directory has no .yaml/],
      [["-f", "README.md", "--hostname=a1"], 1, /^kg: cannot (read|use) README.md/],
      [["--hostname=a1"], 2, /^kg: cannot plan: -f FILE is required/],
      [["-f", TWO_LOCATIONS], 2, /^kg: cannot plan: --hostname or --peer is required\n$/],
      [["-f", TWO_LOCATIONS, "--hostname=a1", "--peer=lap"], 2, /not both/],
      [["-f", TWO_LOCATIONS, "--peer=lap", "--against=x"], 2, /--against needs --hostname/],
      [["-f", TWO_LOCATIONS, "--hostname=a1", "-o=conf"], 2, /-o conf needs --peer/],
      [["-f", "-", "--hostname=a1", "--against=-"], 2, /standard input can be read only once/],
      [[TWO_LOCATIONS, "--hostname=a1"], 2, /unexpected argument "docs\/examples\/two-places.yaml"/],
      [["-f", TWO_LOCATIONS, "--hostname=a1", "--resolve=x"], 2, /--resolve/],
      [["-f", TWO_LOCATIONS, "--hostname=a1", "--now=soon"], 2, /--now/],
      [["-f", TWO_LOCATIONS, "--hostname=a1", "--encapsulat=never"], 2, /did you mean --encapsulate\?/],
    ];
    for (const [args, expected, message] of table) {
      const { status, stdout, stderr } = await kg(["plan", ...args]);
      assert.match(stderr, message, args.join(" "));
      assert.deepEqual({ status, stdout }, { status: expected, stdout: "" }, args.join(" "));
    }
  });
});
