import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { Message } from "../../health/index.ts";
import { generateKey, publicKeyOf } from "../../linux/index.ts";
import { address } from "../../mesh/fixtures.test-kit.ts";
import { publicKeyFromBytes } from "../../wireguard/index.ts";
import { Channel, type Received } from "./channel.ts";
import type { Contact } from "./view.ts";

const HELLO: Message = { type: "hello", epoch: 7, topEpoch: 2 ** 32 - 1, youLead: true, isRepairing: true };

let now = 0;

class Party {
  readonly privateKey = generateKey();
  readonly contact: Contact;
  channel: Channel;
  #contacts: Contact[] = [];

  constructor(name: string) {
    this.contact = {
      name,
      publicKey: publicKeyOf(this.privateKey),
      address: address("10.0.0.1"),
      isLocal: true,
    };
    this.channel = this.restart();
  }

  restart(contacts = this.#contacts): Channel {
    this.#contacts = contacts;
    this.channel = new Channel({ ...this.contact, privateKey: this.privateKey });
    this.channel.setContacts(new Map(contacts.map((each) => [each.name, each])));
    return this.channel;
  }

  seal(to: Party, message = HELLO): Buffer {
    return this.channel.seal(to.contact, message) ?? assert.fail("no key");
  }

  open(datagram: Buffer): Received {
    now += 100;
    return this.channel.open(datagram, now);
  }
}

function parties(): [Party, Party, Party] {
  const all: [Party, Party, Party] = [new Party("a"), new Party("b"), new Party("c")];
  for (const party of all)
    party.restart(all.filter((other) => other !== party).map(({ contact }) => contact));
  return all;
}

/** Passes datagrams back and forth until one side has nothing to send. */
function deliver(from: Party, to: Party, first = from.seal(to)) {
  const datagrams = [first];
  for (;;) {
    const result = (datagrams.length % 2 === 1 ? to : from).open(datagrams.at(-1) ?? first);
    if (!("reply" in result) || result.reply === undefined)
      return { datagrams, message: "message" in result ? result.message : undefined };
    datagrams.push(result.reply);
  }
}

describe("Channel", () => {
  it("needs one challenge at first, and then one datagram for each message in either direction", () => {
    const [a, b] = parties();
    const results = [deliver(a, b), deliver(a, b), deliver(b, a)];
    assert.deepEqual(
      results.map(({ datagrams, message }) => [datagrams.length, message]),
      [3, 1, 1].map((count) => [count, HELLO]),
    );
  });

  it("carries the flag for diverted replies", () => {
    const [a, b] = parties();
    const message: Message = { ...HELLO, type: "ack", isDiverted: true };
    deliver(a, b);
    assert.deepEqual(deliver(a, b, a.seal(b, message)).message, message);
  });

  for (const restarted of [[], ["a"], ["b"], ["a", "b"]]) {
    it(`delivers new messages and no recorded one after restarting [${restarted}]`, () => {
      const [a, b] = parties();
      const recorded = [deliver(a, b), deliver(a, b), deliver(b, a)].flatMap(({ datagrams }) => datagrams);
      for (const party of [a, b]) if (restarted.includes(party.contact.name)) party.restart();
      const replay = () => {
        for (const datagram of recorded)
          for (const party of [a, b]) assert.ok(!("message" in party.open(datagram)));
      };
      replay();
      assert.deepEqual([deliver(a, b).message, deliver(b, a).message], [HELLO, HELLO]);
      replay();
      assert.deepEqual([deliver(a, b).datagrams.length, deliver(b, a).datagrams.length], [1, 1]);
    });
  }

  it("does not repeat a message because a replay has provoked a challenge", () => {
    const [a, b] = parties();
    const [first] = deliver(a, b).datagrams;
    assert.equal(deliver(a, b, first).message, undefined);
  });

  it("limits the challenges to a flood of replays", () => {
    const [a, b] = parties();
    const datagram = a.seal(b);
    const results = Array.from({ length: 100 }, (_, i) => b.channel.open(datagram, i));
    assert.equal(results.filter((result) => "reply" in result).length, 5);
  });

  it("rejects a datagram that is changed, cut, redirected or reflected", () => {
    const [a, b, c] = parties();
    deliver(a, b);
    const datagram = a.seal(b);
    for (const [index, byte] of datagram.entries()) {
      const changed = Buffer.from(datagram);
      changed[index] = byte ^ 2;
      assert.ok("rejected" in b.open(changed), `byte ${index}`);
      assert.ok("rejected" in b.open(datagram.subarray(0, index)), `length ${index}`);
    }
    assert.deepEqual(c.open(datagram), { rejected: "bad-mac" });
    assert.deepEqual(a.open(datagram), { rejected: "unknown-sender" });
    assert.deepEqual(b.open(Buffer.alloc(9_000, 1)), { rejected: "malformed" });
    assert.ok("message" in b.open(datagram));
  });

  it("stops trusting a node's key when the node gets another", () => {
    const [a, b, c] = parties();
    deliver(a, b);
    b.channel.setContacts(new Map([["a", { ...a.contact, publicKey: c.contact.publicKey }]]));
    assert.deepEqual(b.open(a.seal(b)), { rejected: "bad-mac" });
  });

  it("agrees on no key with a point of low order", () => {
    const [a, b] = parties();
    const publicKey =
      publicKeyFromBytes(Uint8Array.from({ length: 32 }, (_, i) => (i === 0 ? 1 : 0))) ?? assert.fail();
    const contact = { ...a.contact, publicKey };
    assert.equal(b.restart([contact]).seal(contact, HELLO), undefined);
    assert.deepEqual(b.open(a.seal(b)), { rejected: "bad-mac" });
  });
});
