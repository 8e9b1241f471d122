import assert from "node:assert/strict";
import { it } from "node:test";
import { didYouMean } from "./suggest.ts";

const KNOWN = ["plan", "clean-up", "version", "help", "encapsulate", "hostname", "cni"];

it("didYouMean suggests a name that is a few edits away", () => {
  for (const [typed, name] of Object.entries({
    encapsulation: "encapsulate",
    hostanme: "hostname",
    pln: "plan",
  }))
    assert.equal(didYouMean(typed, KNOWN, "--"), ` (did you mean --${name}?)`);
});

it("didYouMean suggests nothing for a different word", () => {
  for (const typed of ["frobnicate", "run", "start", "join", "pods", "ps", "show", "no-cni", "", "x"])
    assert.equal(didYouMean(typed, KNOWN), "", typed);
  assert.equal(didYouMean("plan", []), "");
});
