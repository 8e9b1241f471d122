import assert from "node:assert/strict";
import { createSocket } from "node:dgram";
import { once } from "node:events";
import test, { type TestContext } from "node:test";
import { generateKey, publicKeyOf } from "../../linux/index.ts";
import { address, endpoint } from "../../mesh/fixtures.test-kit.ts";
import { systemClock } from "../../runtime/index.ts";
import { createLogger } from "../../telemetry/index.ts";
import { DirectProber } from "./direct-prober.ts";

async function listener() {
  const socket = createSocket("udp4").bind(0, "127.0.0.1");
  await once(socket, "listening");
  return { socket, port: socket.address().port };
}

async function party(t: TestContext) {
  const { socket, port } = await listener();
  await once(socket.close(), "close");
  const privateKey = generateKey();
  const publicKey = publicKeyOf(privateKey);
  const prober = new DirectProber(
    { privateKey, publicKey },
    { clock: systemClock, log: createLogger({ level: "error" }) },
    port,
  );
  t.after(() => prober.update([], []));
  return { prober, publicKey, at: endpoint(`127.0.0.1:${port}`) };
}

test("only the agent with the expected key answers, and only while it is relayed too", async (t) => {
  const [a, b, stranger] = [await party(t), await party(t), await party(t)];
  a.prober.update([b.publicKey], []);
  stranger.prober.update([a.publicKey], []);
  assert.equal(await a.prober.probe(b.publicKey, b.at, 200), false);
  // The second address is not on this host, like an ExternalIP.
  b.prober.update([a.publicKey], [address("127.0.0.1"), address("192.0.2.1")]);
  assert.equal(await a.prober.probe(b.publicKey, stranger.at, 200), false);
  assert.equal(await a.prober.probe(b.publicKey, b.at, 10_000), true);
});

test("an echo of the probe is no answer", async (t) => {
  const [a, b, { socket, port }] = [await party(t), await party(t), await listener()];
  t.after(() => socket.close());
  const echoed = once(socket, "message").then(([datagram, from]) =>
    socket.send(datagram, from.port, from.address),
  );
  a.prober.update([b.publicKey], []);
  assert.equal(await a.prober.probe(b.publicKey, endpoint(`127.0.0.1:${port}`), 300), false);
  await echoed;
});

test("nothing is sent from another port while its own is taken", async (t) => {
  const [a, b, target] = [await party(t), await party(t), await listener()];
  const rival = createSocket("udp4").bind(a.at.port, "127.0.0.1");
  await once(rival, "listening");
  t.after(() => [rival, target.socket].map((socket) => socket.close()));
  const received = t.mock.fn();
  target.socket.on("message", received);
  a.prober.update([b.publicKey], []);
  for (const _ of ["while binding", "after the failure"])
    await a.prober.probe(b.publicKey, endpoint(`127.0.0.1:${target.port}`), 100);
  assert.equal(received.mock.callCount(), 0);
});
