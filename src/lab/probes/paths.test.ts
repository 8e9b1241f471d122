import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { type PathEnd, waitForPaths } from "./paths.ts";
import type { Prober } from "./prober/index.ts";

describe("waiting for paths", () => {
  it("pings a late path again before it starts any transfer", async () => {
    const calls: string[] = [];
    const paths = ["early", "late"].map((name) => ({ from: fakeEnd(name, calls), to: fakeEnd("b", calls) }));
    const checked = await waitForPaths(paths, { deadline: 5_000 });
    assert.deepEqual(
      checked.map(({ result }) => result.ok),
      [true, true],
    );
    assert.ok(calls.lastIndexOf("ping late") < calls.indexOf("transfer early"), calls.join(", "));
    assert.equal(calls.filter((call) => call.startsWith("transfer")).length, 2);
  });
});

/** A fake path end that records its calls. The one named `late` fails its first two pings. */
function fakeEnd(name: string, calls: string[]): PathEnd {
  let pings = 0;
  const prober: Pick<Prober, "pings" | "transfer"> = {
    async pings() {
      calls.push(`ping ${name}`);
      pings += 1;
      return { ok: name !== "late" || pings > 2, rtt: 1, lost: 0 };
    },
    async transfer() {
      calls.push(`transfer ${name}`);
      return { ok: true, duration: 1 };
    },
  };
  return { name, address: "10.0.0.1", mtu: 1420, prober: prober as Prober };
}
