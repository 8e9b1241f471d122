import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { eventMessage, eventName, type ObjectWarning } from "./warning.ts";

function warning(name: string, message = "is bad", uid = "u1", reason = "PeerInvalid"): ObjectWarning {
  return { object: { apiVersion: "kilo.squat.ai/v1alpha1", kind: "Peer", name, uid }, reason, message };
}

describe("eventName", () => {
  it("is a valid object name for any object", () => {
    const names = ["a", "node-a.example.com", `${"x".repeat(250)}.a`, `${"x".repeat(223)}.${"y".repeat(29)}`];
    for (const name of names) {
      const generated = eventName(warning(name));
      assert.ok(generated.length <= 253, generated);
      assert.match(generated, /^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$/);
    }
  });

  it("depends only on the object's name and kind and on the reason", () => {
    const node = { ...warning("a"), object: { apiVersion: "v1", kind: "Node", name: "a", uid: "u1" } };
    const all = [warning("a"), warning("b"), node, warning("a", "is bad", "u1", "DuplicateKey")];
    assert.equal(new Set(all.map(eventName)).size, all.length);
    assert.equal(eventName(warning("a")), eventName(warning("a", "another message", "u2")));
    assert.match(eventName(warning("a")), /^a\.peerinvalid\.[0-9a-f]{8}$/);
  });
});

describe("eventMessage", () => {
  it("truncates to the server's limit without splitting a character", () => {
    assert.equal(eventMessage("short"), "short");
    const long = eventMessage("😀".repeat(1_000));
    assert.ok(long.length <= 1_024);
    assert.ok(long.endsWith(" …"));
    assert.equal(Buffer.from(long).toString(), long, "no lone surrogate is left");
  });
});
