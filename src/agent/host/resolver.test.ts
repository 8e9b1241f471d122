import assert from "node:assert/strict";
import { beforeEach, describe, it } from "node:test";
import { createResolver } from "./resolver.ts";

describe("resolver", () => {
  let answers: Record<string, string[] | Error> = {};
  let lookups = 0;
  let changed: string[] = [];
  let failed: string[] = [];
  let now = 0;
  let slow: () => Promise<void> = async () => {};

  beforeEach(() => {
    now = 1_000;
    slow = async () => {};
    answers = {};
    lookups = 0;
    changed = [];
    failed = [];
  });

  it("reports a changed answer, but not an unchanged one", async () => {
    const resolver = make();
    answers["home.example"] = ["198.18.1.1"];
    assert.deepEqual(texts(resolver.resolve("home.example")), []);
    await settle();
    assert.deepEqual(changed, ["home.example"]);
    now += 61_000;
    resolver.refresh();
    await settle();
    assert.deepEqual([lookups, changed.length], [2, 1]);
    answers["home.example"] = ["198.18.1.2"];
    now += 31_000;
    resolver.refresh();
    await settle();
    now += 2_000;
    resolver.refresh();
    await settle();
    assert.deepEqual(texts(resolver.resolve("home.example")), ["198.18.1.2"]);
    assert.equal(changed.length, 2);
  });

  it("keeps the last answer while DNS is down, and reports the failure once", async () => {
    const resolver = make();
    answers["a.example"] = ["192.0.2.1"];
    resolver.resolve("a.example");
    await settle();
    answers["a.example"] = new Error("SERVFAIL");
    for (let i = 0; i < 5; i++) {
      now += 61_000;
      resolver.refresh();
      resolver.resolve("a.example");
      await settle();
    }
    assert.deepEqual(texts(resolver.resolve("a.example")), ["192.0.2.1"]);
    assert.deepEqual(failed, ["a.example"]);
  });

  it("keeps the address in use when the answer is reordered", async () => {
    const resolver = make();
    answers["many.example"] = ["192.0.2.9", "192.0.2.1"];
    resolver.resolve("many.example");
    await settle();
    answers["many.example"] = ["192.0.2.0", "192.0.2.9", "192.0.2.1"];
    now += 61_000;
    resolver.refresh();
    await settle();
    assert.equal(resolver.resolve("many.example")[0]?.text, "192.0.2.1");
    assert.equal(changed.length, 1);
  });

  it("tracks the IPv4 and IPv6 addresses of a name independently", async () => {
    const resolver = make();
    const ask = async (...addresses: string[]) => {
      answers["both.example"] = addresses;
      now += 31_000;
      resolver.resolve("both.example");
      await settle();
      now += 2_000;
      resolver.refresh();
      await settle();
      return [texts(resolver.resolve("both.example")).join(" "), changed.length];
    };
    assert.deepEqual(await ask("192.0.2.9"), ["192.0.2.9", 1]);
    assert.deepEqual(await ask("2001:db8::9", "192.0.2.9"), ["192.0.2.9 2001:db8::9", 2]);
    const more = "192.0.2.9 192.0.2.1 2001:db8::9 2001:db8::1";
    assert.deepEqual(await ask("2001:db8::1", "2001:db8::9", "192.0.2.1", "192.0.2.9"), [more, 2]);
    assert.deepEqual(await ask("2001:db8::1", "192.0.2.9"), ["192.0.2.9 2001:db8::1", 3]);
  });

  it("runs one lookup per name at a time, and none before the answer expires", async () => {
    const resolver = make();
    answers["a.example"] = ["192.0.2.1"];
    for (let i = 0; i < 10; i++) resolver.resolve("a.example");
    await settle();
    for (let i = 0; i < 10; i++) resolver.resolve("a.example");
    await settle();
    assert.equal(lookups, 1);
  });

  it("keeps the address in use when a single round-robin answer omits it", async () => {
    const resolver = make();
    answers["round.example"] = ["192.0.2.1"];
    resolver.resolve("round.example");
    await settle();
    for (let round = 0; round < 10; round++) {
      answers["round.example"] = [`192.0.2.${(round + 1) % 2 === 0 ? 1 : 2}`];
      now += 31_000;
      resolver.refresh();
      await settle();
      answers["round.example"] = ["192.0.2.1"];
      now += 2_000;
      resolver.refresh();
      await settle();
    }
    assert.deepEqual(changed, ["round.example"]);
    assert.equal(resolver.resolve("round.example")[0]?.text, "192.0.2.1");
  });

  it("does not delay other names behind a lookup that hangs", async () => {
    const resolver = make();
    answers["good.example"] = ["192.0.2.1"];
    slow = () => new Promise(() => {});
    resolver.resolve("slow.example");
    await settle();
    slow = async () => {};
    resolver.resolve("good.example");
    await settle();
    assert.deepEqual(texts(resolver.resolve("good.example")), ["192.0.2.1"]);
  });

  it("limits concurrency and backs off for a hundred failing names", async () => {
    const resolver = make();
    let running = 0;
    let most = 0;
    slow = async () => {
      running += 1;
      most = Math.max(most, running);
      await new Promise((resolve) => setImmediate(resolve));
      running -= 1;
    };
    for (let n = 0; n < 100; n++) resolver.resolve(`dead-${n}.example`);
    for (let n = 0; n < 400; n++) await settle();
    assert.equal(most, 4);
    assert.equal(lookups, 100);
    for (let second = 0; second < 600; second++) {
      now += 1_000;
      resolver.refresh();
      for (let n = 0; n < 4; n++) await settle();
    }
    assert.ok(lookups < 100 * 20, `${lookups} lookups in ten minutes`);
    assert.equal(failed.length, 100);
  });

  function make() {
    return createResolver({
      lookup: async (name) => {
        lookups += 1;
        await slow();
        const answer = answers[name] ?? new Error("NXDOMAIN");
        if (answer instanceof Error) throw answer;
        return answer;
      },
      onChange: (name) => changed.push(name),
      onFailure: (name) => failed.push(name),
      now: () => now,
      random: () => 0.5,
    });
  }
});

function texts(addresses: readonly { text: string }[]): string[] {
  return addresses.map((address) => address.text);
}

function settle(): Promise<void> {
  return new Promise((resolve) => setImmediate(() => setImmediate(resolve)));
}
