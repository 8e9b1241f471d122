/** Startup failures. In each case kg exits with code 1 and prints one line of explanation. */
import assert from "node:assert/strict";
import { chmodSync, copyFileSync, existsSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { createServer, type Server } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, describe, test } from "node:test";
import { KG, runKg } from "./program.ts";
import { assertSandbox, run } from "./sandbox.ts";

/** The UID of an unprivileged user. */
const UNPRIVILEGED_UID = 65_534;

/** kg gives up after 30 s. The rest is margin for slow machines. */
const NO_CONTACT_MS = 40_000;

interface Case {
  readonly what: string;
  readonly expectedError: RegExp;
  /** Added to the default flags, or replacing them. %F is the test directory and %P a port in use. */
  readonly flags?: readonly string[];
  /** A command prefix. %W is the path of wireguard-go. */
  readonly prefix?: readonly string[];
  readonly uid?: number;
}

const CASES: readonly Case[] = [
  {
    what: "it does not run as root",
    uid: UNPRIVILEGED_UID,
    expectedError: /^kg: cannot run the agent: .*has to run as root/,
  },
  {
    what: "the kubeconfig is missing",
    flags: ["--kubeconfig=%F/none"],
    expectedError: /^kg: cannot .*\/none.*no such file/,
  },
  {
    what: "the kubeconfig is not valid YAML",
    flags: ["--kubeconfig=%F/malformed"],
    expectedError: /^kg: cannot .*\/malformed/,
  },
  {
    what: "the key file is corrupt",
    flags: ["--state-folder=%F/corrupt"],
    expectedError: /^kg: cannot use key file .*\/corrupt\/key: it does not hold a WireGuard key .*restore it/,
  },
  {
    what: "the HTTP port is in use",
    flags: ["--listen=127.0.0.1:%P"],
    expectedError: /^kg: cannot listen on "127\.0\.0\.1:\d+": the port is in use.*--listen/,
  },
  {
    what: "wireguard-go is not installed",
    flags: ["--wireguard=userspace"],
    prefix: ["unshare", "--mount", "sh", "-c", 'mount --bind /dev/null "$0" && exec "$@"', "%W"],
    expectedError: /^kg: cannot find wireguard-go: not installed; .*apt-get install wireguard-go$/,
  },
  {
    what: "the API server is unreachable",
    expectedError: /^kg: cannot start: no contact with the API server within 30 s: .*ECONNREFUSED/,
  },
];

describe("kg at startup", { concurrency: true }, () => {
  const folder = mkdtempSync(join(tmpdir(), "kilomesh-start-"));
  // The checkout may be readable only by root, and one case runs as another user.
  const program = join(folder, "kg.cjs");
  let taken: Server;
  let port = 0;

  before(async () => {
    assertSandbox();
    run("ip link set lo up");
    chmodSync(folder, 0o755);
    copyFileSync(KG, program);
    writeFileSync(join(folder, "malformed"), "clusters: [{\n");
    run(`mkdir ${folder}/corrupt`);
    writeFileSync(join(folder, "corrupt/key"), "no key\n", { mode: 0o600 });
    taken = createServer();
    await new Promise<void>((resolve) => taken.listen(0, "127.0.0.1", () => resolve()));
    const address = taken.address();
    assert.ok(typeof address === "object" && address !== null);
    port = address.port;
  });

  after(() => {
    taken.close();
    rmSync(folder, { recursive: true });
  });

  function filled(args: readonly string[]): string[] {
    const values: Record<string, string> = { "%F": folder, "%P": String(port), "%W": wireguardGo() };
    return args.map((arg) => arg.replace(/%[FPW]/g, (name) => values[name] ?? name));
  }

  for (const [index, { what, expectedError, flags = [], prefix = [], uid }] of CASES.entries()) {
    test(`exits with code 1 and a one-line error if ${what}`, { timeout: NO_CONTACT_MS }, async () => {
      const state = join(folder, `state-${index}`);
      const given = filled(flags);
      const usual = [
        `--interface=t-start${index}`,
        "--hostname=a1",
        "--encapsulate=never",
        `--cni-path=${folder}/cni-${index}`,
        "--listen=127.0.0.1:0",
        `--state-folder=${state}`,
        "--master=http://127.0.0.1:1",
      ].filter((flag) => !isReplaced(flag, given));
      const outcome = await runKg([...usual, ...given], { prefix: filled(prefix), uid, program });
      assert.equal(outcome.exitCode, 1, outcome.errorLines.join("\n"));
      assert.equal(outcome.errorLines.length, 1, outcome.errorLines.join("\n"));
      assert.match(outcome.errorLines[0] ?? "", expectedError);
      assert.ok(!existsSync(join(folder, `cni-${index}`)), "a CNI file was left");
      const link = run("ip -o link").includes(`t-start${index}`);
      assert.ok(!link, "a link was left");
      // Only the last case gets far enough to create the key.
      assert.equal(existsSync(join(state, "key")), index === CASES.length - 1);
    });
  }
});

/** kg rejects repeated flags, so a case's flag replaces the default one. */
function isReplaced(flag: string, given: readonly string[]): boolean {
  const name = flag.split("=")[0];
  return given.some((own) => own.startsWith(`${name}=`));
}

function wireguardGo(): string {
  return run("which wireguard-go").trim();
}
