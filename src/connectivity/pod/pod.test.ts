import assert from "node:assert/strict";
import { once } from "node:events";
import { type AddressInfo, createServer } from "node:net";
import { it } from "node:test";
import { serveTestPod } from "./server.ts";
import { runTasks } from "./tasks.ts";

const HOST = "127.0.0.1";

async function listening(server = createServer()) {
  await once(server.listen(0, HOST), "listening");
  return { server, port: (server.address() as AddressInfo).port };
}

it("a pod passes only the exchanges in which the right pod sees the right source", async (context) => {
  const { server, port } = await listening();
  await once(server.close(), "close");
  context.after(await serveTestPod({ name: "b", host: HOST, echoPort: port, controlPort: 0 }));
  for (const [action, bytes] of [
    ["tcp", 1],
    ["tcp", 1_000_000],
    ["udp", 1],
    ["udp", 4_000],
  ] as const) {
    const task = { action, bytes, address: HOST, port, name: "b", source: HOST, patienceMs: 0 };
    const outcomes = await runTasks([task, { ...task, name: "c" }, { ...task, source: "10.0.0.1" }]);
    assert.deepEqual(
      outcomes.map(({ result, reason }) => reason ?? result),
      ["passed", "another program answered", "the source address was changed from 10.0.0.1 to 127.0.0.1"],
    );
  }
});

it("a transfer fails if it ends early", async (context) => {
  const { server, port } = await listening(
    createServer((socket) =>
      socket
        .on("error", () => {})
        .resume()
        .end('{"name":"b"}\nabc'),
    ),
  );
  context.after(() => server.close());
  const [outcome] = await runTasks([
    { action: "tcp", bytes: 4, address: HOST, port, name: "b", patienceMs: 0 },
  ]);
  assert.deepEqual(outcome, { result: "failed", reason: "the connection was closed" });
});
