/** The fix that scripts/wireguard-go/build.sh applies to the image's wireguard-go. */
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { randomBytes } from "node:crypto";
import { createSocket } from "node:dgram";
import { once } from "node:events";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { BASE_ENVIRONMENT } from "../../../../src/lab/hosts/command.ts";
import { assertSandbox, run, runAll, succeeds, until } from "./sandbox.ts";

const newKey = () => randomBytes(32).toString("base64");

/** IPv4 and IPv6 alternate. Each has its own port, so nothing listens where a misaddressed packet arrives. */
const ENDPOINTS = Array.from({ length: 40 }, (_, index) => ({
  address: index % 2 === 0 ? "127.0.0.1" : `fd00::${index}`,
  port: 9000 + index,
}));

test("wireguard-go sends each handshake to its endpoint when peers have both address families", async (t) => {
  assertSandbox();
  runAll("ip link set lo up\nip -6 route add local fd00::/64 dev lo");
  const waiting = new Set(ENDPOINTS);
  let config = `[Interface]\nPrivateKey = ${newKey()}\n`;
  for (const endpoint of ENDPOINTS) {
    const { address, port } = endpoint;
    const isIPv6 = address.includes(":");
    if (isIPv6) run(`ip address add ${address}/128 dev lo nodad`);
    const socket = createSocket(isIPv6 ? "udp6" : "udp4", () => waiting.delete(endpoint));
    t.after(() => socket.close());
    await once(socket.bind(port, address), "listening");
    const host = isIPv6 ? `[${address}]` : address;
    config += `[Peer]\nPublicKey = ${newKey()}\nEndpoint = ${host}:${port}\nPersistentKeepalive = 25\n`;
  }

  const device = spawn("wireguard-go", ["-f", "t-endpoints"], { env: BASE_ENVIRONMENT, stdio: "ignore" });
  t.after(() => device.kill());
  await until("the device", async () => succeeds("wg show t-endpoints"), 20_000);
  run("ip link set t-endpoints up");
  const folder = mkdtempSync(join(tmpdir(), "kilomesh-endpoints-"));
  t.after(() => rmSync(folder, { recursive: true }));
  writeFileSync(join(folder, "wg.conf"), config);
  run(`wg setconf t-endpoints ${join(folder, "wg.conf")}`);

  const misaddressed = () =>
    Number(/^Udp6NoPorts\s+(\d+)/m.exec(readFileSync("/proc/net/snmp6", "utf8"))?.[1]);
  await until("every handshake", async () => waiting.size === 0 || misaddressed() > 0, 20_000);
  assert.equal(misaddressed(), 0);
});
