import assert from "node:assert/strict";
import { readFile } from "node:fs/promises";
import { describe, it } from "node:test";
import { BEHIND_NAT, kg } from "./program.test-kit.ts";

describe("kg plan --peer NAME -o conf", () => {
  it("prints only the wg-quick file", async () => {
    const { status, stdout, stderr } = await kg(["plan", "-f", BEHIND_NAT, "--peer=lap", "-o=conf"]);
    assert.deepEqual({ status, stderr }, { status: 0, stderr: "" });
    assert.match(
      stdout,
      /^\[Interface\]\n# PrivateKey = \(only lap has it\)\nAddress = 10\.5\.0\.1\/32\nMTU = 1420\n/,
    );
    assertConf(stdout);
  });

  it("keeps DNS names, and prints warnings to standard error", async () => {
    const psk = "CAgICAgICAgICAgICAgICAgICAgICAgICAgICAgICAg=";
    const text = (await readFile(BEHIND_NAT, "utf8")).replace("198.51.100.1:51820", "a1.example.com:51820");
    const { status, stdout, stderr } = await kg(
      ["plan", "-f", "-", "--peer=lap", "-o=conf"],
      `${text}  presharedKey: ${psk}\n`,
    );
    assert.equal(status, 0);
    assert.match(stdout, /^Endpoint = a1\.example\.com:51820$/m);
    assert.match(stdout, /^# PresharedKey = \(hidden\)$/m);
    assert.match(stderr, /^Node a1: .*a1\.example\.com.*\(name-unresolved\)$/m);
    assert.match(stderr, /^Peer lap: the preshared key is not printed/m);
    assert.ok(!stdout.includes(psk) && !stderr.includes(psk));
    assertConf(stdout);
  });

  it("omits an empty Address line, and networks behind the Peer", async () => {
    const text = await readFile(BEHIND_NAT, "utf8");
    const unusable = await kg(["plan", "-f", "-", "--peer=lap", "-o=conf"], text.replace("10.5.0.1/32", "x"));
    assert.equal(unusable.status, 3);
    assert.match(unusable.stdout, /^# Address = \(none: /m);
    assert.match(unusable.stderr, /allowed IP.*"x"/);
    assertConf(unusable.stdout);
    const router = await kg(
      ["plan", "-f", "-", "--peer=lap", "-o=conf"],
      text.replace("- 10.5.0.1/32", "- 10.5.0.1/32\n    - 192.168.50.0/24"),
    );
    assert.match(router.stdout, /^Address = 10\.5\.0\.1\/32\n# behind lap: 192\.168\.50\.0\/24\n/m);
    assertConf(router.stdout);
  });
});

/** Every line must be a section, `Key = value`, a comment or empty, as wg-quick(8) requires. */
function assertConf(text: string): void {
  const odd = text
    .split("\n")
    .filter((line) => !/^(\[(Interface|Peer)\]|[A-Z][A-Za-z]+ = \S.*|# .*|)$/.test(line));
  assert.deepEqual(odd, []);
}
