import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { parseInterfaceAddress } from "../ip/index.ts";
import { KP, laptopPeer } from "../mesh/fixtures.test-kit.ts";
import { peerFacts } from "../mesh/index.ts";
import { ownAddresses, peerNameOf, whyNotUsable } from "./identity.ts";

const facts = (allowedIPs: string[]) => peerFacts(laptopPeer({ allowedIPs })).facts;

describe("a client's identity", () => {
  it("has a valid name for any host name", () => {
    assert.deepEqual(["My_Mac.local.", "-a-", "box"].map(peerNameOf), ["my-mac.local", "a", "box"]);
  });

  it("has one address per family, and none in the networks behind it", () => {
    const chosen = (allowedIPs: string[], requested = "") =>
      ownAddresses(facts(allowedIPs).writtenAllowedIPs, parseInterfaceAddress(requested)).map(
        ({ text }) => text,
      );
    assert.deepEqual(chosen(["192.168.1.0/24", "10.5.0.1/32", "fd00::1/128"]), [
      "10.5.0.1/32",
      "fd00::1/128",
    ]);
    assert.deepEqual(chosen(["10.5.0.7/24"]), ["10.5.0.7/32"]);
    assert.deepEqual(chosen(["10.5.0.1/32", "10.10.10.0/24"]), ["10.10.10.10/32"]);
    assert.deepEqual(chosen(["10.5.0.1/32", "10.6.0.0/24"], "10.6.0.3/24"), ["10.6.0.3/32"]);
  });

  it("must fit an existing Peer", () => {
    const reason = (allowedIPs: string[], requested = "") =>
      whyNotUsable(facts(allowedIPs), {
        name: "lap",
        publicKey: KP,
        hasKeyFile: true,
        requested: parseInterfaceAddress(requested),
      }) ?? "usable";
    assert.equal(reason(["10.5.0.1/32"], "10.5.0.1/32"), "usable");
    assert.match(reason(["10.5.0.1/32"], "10.5.0.2/32"), /do not include --allowed-ip/);
    assert.match(reason(["10.5.0.0/24"]), /choose an address/);
    assert.match(reason([]), /no usable prefix/);
  });
});
