import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { agoText, bytesText, countText, handshakeText, parsePrintable, rateText, rttText } from "./format.ts";

describe("the dashboard's formatters", () => {
  it("tell an absent number from zero", () => {
    const formats = [bytesText, rateText, rttText, agoText];
    assert.deepEqual(new Set(formats.map((format) => format(undefined))), new Set(["unknown"]));
    assert.deepEqual(
      formats.map((format) => format(0)),
      ["0 B", "0 B/s", "<0.1 ms", "0 s ago"],
    );
    assert.deepEqual([handshakeText(undefined, true), handshakeText(undefined, false)], ["unknown", "never"]);
  });

  it("choose a unit", () => {
    assert.deepEqual([0.2, 1023, 1024, 3.5 * 2 ** 30].map(bytesText), [
      "<1 B",
      "1023 B",
      "1.0 KiB",
      "3.5 GiB",
    ]);
    assert.deepEqual(
      [0.26, 81.6].map((ms) => rttText(ms)),
      ["0.3 ms", "82 ms"],
    );
    assert.deepEqual([-3, 119.9, 120, 7_200].map(agoText), ["0 s ago", "119 s ago", "2 min ago", "2 h ago"]);
    assert.deepEqual([countText(1, "node"), countText(5_000, "node")], ["1 node", "5,000 nodes"]);
  });

  it("show the bidirectional controls in every string of a response", () => {
    const json = JSON.stringify({ names: ["a\u202eb", "\\\u2066", "<b>é"] });
    assert.deepEqual(parsePrintable(json), { names: ["a\\u202eb", "\\\\u2066", "<b>é"] });
  });
});
