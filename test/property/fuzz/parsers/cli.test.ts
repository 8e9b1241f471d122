/** Fuzzes kg's command-line arguments and manifest files. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { describe, it } from "node:test";
import fc from "fast-check";
import { UsageError } from "../../../../src/cli/framework/errors.ts";
import { parseDuration } from "../../../../src/cli/framework/flag-types.ts";
import { parseFlags } from "../../../../src/cli/framework/flags.ts";
import { AGENT_FLAGS } from "../../../../src/cli/kg/flags.ts";
import { checkPlanFlags, PLAN_FLAGS, parseNow } from "../../../../src/cli/kg/plan-flags.ts";
import { BEHIND_NAT, kg, MISTAKES, TWO_LOCATIONS } from "../../../../src/cli/kg/program.test-kit.ts";
import { readDocuments } from "../../../../src/cli/manifests/documents.ts";
import { InputError } from "../../../../src/runtime/index.ts";
import { ListenError, parseListen } from "../../../../src/telemetry/http.ts";
import { mutatedText, NASTY_JSON, NASTY_YAML } from "../generators/mutations.ts";
import { rawNode, rawPeer } from "../generators/objects.ts";
import { runs } from "../runs.ts";
import { assertLinearTime, onlyThrows } from "./assertions.ts";

const EXAMPLES = [TWO_LOCATIONS, BEHIND_NAT, MISTAKES].map((path) => readFileSync(path, "utf8"));

/** Node.js fires a timer with a longer delay immediately. */
const MAX_TIMER_MS = 2 ** 31 - 1;

describe("arguments", () => {
  it("are parsed, or rejected with a UsageError", () => {
    const samples = [
      "--subnet=10.4.0.0/16",
      "--resync-period=30s",
      "--mtu=auto",
      "--local=false",
      "--service-cidr=10.96.0.0/12,fd00::/8",
      "-h",
      "--port=51820",
      "--",
    ];
    fc.assert(
      fc.property(fc.array(mutatedText(samples), { maxLength: 4 }), (args) => {
        onlyThrows(() => parseFlags(AGENT_FLAGS, args), UsageError);
        onlyThrows(
          () => checkPlanFlags(parseFlags(PLAN_FLAGS, ["-f", "-", "--hostname", "a", ...args]).values),
          UsageError,
        );
      }),
      runs(150),
    );
  });

  it("never yield a period that overflows a timer", () => {
    for (const text of ["600h", "10000000h", `${"9".repeat(400)}h`]) {
      assert.throws(() => parseFlags(AGENT_FLAGS, [`--resync-period=${text}`]), UsageError, text);
    }
    fc.assert(
      fc.property(mutatedText(["30s", "1m30s", "1.5h", "300ms"]), (text) => {
        const milliseconds = parseDuration(text);
        assert.ok(milliseconds === undefined || !Number.isNaN(milliseconds));
        const flags = onlyThrows(() => parseFlags(AGENT_FLAGS, [`--resync-period=${text}`]), UsageError);
        assert.ok(flags === undefined || flags.values.resyncPeriod <= MAX_TIMER_MS);
      }),
      runs(150),
    );
  });

  it("with times, addresses and log levels are parsed or rejected", () => {
    fc.assert(
      fc.property(
        mutatedText(["2026-01-31T12:00:00Z", "1700000000", ":1107", "[::1]:1107", "info"]),
        (text) => {
          const now = onlyThrows(() => parseNow(text), UsageError);
          assert.ok(now === undefined || Number.isSafeInteger(now));
          const listen = onlyThrows(() => parseListen(text), ListenError);
          assert.ok(listen === undefined || listen.port <= 65_535);
          onlyThrows(() => AGENT_FLAGS.logLevel.parse(text, "info"), UsageError);
        },
      ),
      runs(150),
    );
  });
});

describe("manifests", () => {
  it("are parsed, or rejected with an InputError", () => {
    let read = 0;
    fc.assert(
      fc.property(mutatedText(EXAMPLES), (text) => {
        read += onlyThrows(() => readDocuments("x", text), InputError)?.length ?? 0;
      }),
      runs(
        40,
        EXAMPLES.map((example): [string] => [example]),
      ),
    );
    assert.ok(read > 0, "nothing could be read, so the property is vacuous");
    for (const text of [...NASTY_JSON, ...NASTY_YAML]) onlyThrows(() => readDocuments("x", text), InputError);
    assertLinearTime(
      (size) => "kind: A\n---\n".repeat(size),
      (text) => readDocuments("x", text),
      400,
    );
  });

  it("never crash kg plan, flood its stderr or reveal a preshared key", async () => {
    const secret = "c2VjcmV0c2VjcmV0c2VjcmV0c2VjcmV0c2VjcmV0MTI=";
    const objects = fc
      .array(fc.oneof(rawNode("a1"), rawNode("b1"), rawPeer("lap")), { maxLength: 3 })
      .map((list) => {
        const typed = list.map((object) => {
          const isPeer = object.metadata.name === "lap";
          const spec = isPeer ? { ...Object(object.spec), presharedKey: secret } : object.spec;
          return {
            apiVersion: isPeer ? "kilo.squat.ai/v1alpha1" : "v1",
            kind: isPeer ? "Peer" : "Node",
            ...object,
            spec,
          };
        });
        return JSON.stringify({ kind: "List", apiVersion: "v1", items: typed });
      });
    const text = fc.oneof(
      fc.constantFrom(...NASTY_YAML),
      mutatedText([...EXAMPLES, `presharedKey: ${secret}`]),
      objects,
    );
    await fc.assert(
      fc.asyncProperty(text, fc.constantFrom("text", "json"), async (input, output) => {
        const { status, stderr, stdout } = await kg(
          ["plan", "-f", "-", "--hostname", "a1", "-o", output],
          input,
        );
        assert.ok([0, 1, 2, 3].includes(status), `exit code ${status}`);
        assert.ok(stderr.length < 10_000, `${stderr.length} characters on stderr`);
        assert.doesNotMatch(stdout + stderr, /c2VjcmV0c2VjcmV0/);
        assert.doesNotMatch(stderr, /at .*\.ts:\d+/, "a stack trace was printed");
      }),
      runs(30),
    );
  });

  it("never crash kg clustermesh plan or flood its stderr", async () => {
    const folder = "docs/examples/clustermesh";
    const mesh = readFileSync(`${folder}/mesh.yaml`, "utf8");
    const others = ["--cluster", `cluster-a=${folder}/a.yaml`, "--cluster", `cluster-b=${folder}/b.yaml`];
    const codes = new Set<number>();
    await fc.assert(
      fc.asyncProperty(fc.oneof(fc.constantFrom(...NASTY_YAML), mutatedText([mesh])), async (input) => {
        const { status, stderr } = await kg(["clustermesh", "plan", "-f", "-", ...others], input);
        codes.add(status);
        assert.ok([0, 1, 2, 3].includes(status), `exit code ${status}`);
        assert.ok(stderr.length < 10_000, `${stderr.length} characters on stderr`);
        assert.doesNotMatch(stderr, /at .*\.ts:\d+/, "a stack trace was printed");
      }),
      runs(30, [[mesh]]),
    );
    assert.ok(codes.has(0), "nothing could be planned, so the property is vacuous");
  });
});
