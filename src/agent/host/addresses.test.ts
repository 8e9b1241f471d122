import assert from "node:assert/strict";
import { it } from "node:test";
import { createFakeClock } from "../../runtime/fake-clock.test-kit.ts";
import { hostnameAddresses } from "./addresses.ts";

it("resolves the hostname, or returns no address if the lookup fails or times out", async () => {
  const clock = createFakeClock();
  const texts = async (lookup: (name: string) => Promise<readonly string[]>) =>
    (await hostnameAddresses("a1", lookup, clock)).map(({ text }) => text);
  assert.deepEqual(await texts(async () => ["127.0.1.1", "95.216.0.10", "fe80::1%eth0"]), [
    "127.0.1.1",
    "95.216.0.10",
  ]);
  assert.deepEqual(await texts(() => Promise.reject(new Error("ENOTFOUND"))), []);
  const hanging = texts(() => new Promise(() => {}));
  await clock.advance(1_000);
  assert.deepEqual(await hanging, []);
});
