import assert from "node:assert/strict";
import { it } from "node:test";
import { node } from "../mesh/fixtures.test-kit.ts";
import { nodeFacts } from "../mesh/index.ts";
import { explainHop } from "./broken-paths.ts";
import { areBothBehindNat } from "./tunnel-loss.ts";

it("a global IPv6 endpoint behind NAT is a direct path only for an end that has one too", () => {
  const behindNat = (name: string, endpoint: string) =>
    nodeFacts(node({ name, location: name, endpoint, version: "test+level2+nat" }), {
      mode: "kilomesh",
      topologyLabel: "",
    }).facts;
  const history = { isTranslated: true, hasWorkedPrivately: false };
  const dualStack = behindNat("c", "[2600::1]:51820");
  const ipv4 = behindNat("b", "10.13.0.41:51820");
  assert.equal(areBothBehindNat(ipv4, dualStack, history), true);
  assert.equal(areBothBehindNat(dualStack, ipv4, history), true);
  assert.equal(areBothBehindNat(dualStack, behindNat("d", "[2600::2]:51820"), history), false);
});

it("a silent neighbour may just be switched off", () => {
  const { fix } = explainHop("b", "10.0.0.2", { isReachable: false, isEncapsulated: false });
  assert.match(fix, /^Check that both nodes are running/);
});
