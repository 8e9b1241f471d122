import assert from "node:assert/strict";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { type TestContext, test } from "node:test";
import { createConnectionReader } from "./connections.ts";

test("reads the peer, state and timeouts of IPv4, IPv6 and IPv4-mapped connections", async (t) => {
  const { proc, write } = fakeProc(t);
  const row = (peer: string, state: string, timeouts: string) =>
    `   0: 0B00010A:192B ${peer} ${state} 00000000:00000000 01:00000064 ${timeouts}     0        0 0 0\n`;
  const heading = "  sl  local_address rem_address   st tx_queue rx_queue tr tm->when retrnsmt   uid\n";
  write("net/tcp", heading + row("0C00010A:9C40", "03", "00000002") + row("00000000:0000", "0A", "00000000"));
  write(
    "net/tcp6",
    row("0000000000000000FFFF00000D00010A:9C41", "01", "00000000") +
      row("010000FD000000000000000011000000:192B", "02", "0000000A") +
      row("truncated", "01", ""),
  );
  const connections = await createConnectionReader(proc).read(() => true);
  assert.deepEqual(
    connections.map(({ remote, remotePort, state, timeouts }) => [remote.text, remotePort, state, timeouts]),
    [
      ["10.1.0.12", 40_000, "accepting", 2],
      ["10.1.0.13", 40_001, "established", 0],
      ["fd00:1::11", 6443, "connecting", 10],
    ],
  );
});

test("counts martian sources as filtered packets only on a host with a strict link", async (t) => {
  const { proc, write } = fakeProc(t);
  const reader = createConnectionReader(proc);
  const results: boolean[] = [];
  for (const [all, eth0, martians] of [
    ["0", "1", "09"],
    ["0", "1", "09"],
    ["0", "1", "0a"],
    ["2", "1", "0b"],
    ["1", "0", "0c"],
  ]) {
    write("sys/net/ipv4/conf/all/rp_filter", `${all}\n`);
    write("sys/net/ipv4/conf/eth0/rp_filter", `${eth0}\n`);
    write(
      "net/stat/rt_cache",
      `entries  in_martian_src out_hit\n00000030 00000001 0\n00000030 ${martians} 0\n`,
    );
    results.push(await reader.hasFilteredPackets());
  }
  assert.deepEqual(results, [false, false, true, false, true]);
});

function fakeProc(t: TestContext) {
  const proc = mkdtempSync(join(tmpdir(), "proc-"));
  t.after(() => rmSync(proc, { recursive: true }));
  const write = (path: string, text: string) => {
    mkdirSync(dirname(join(proc, path)), { recursive: true });
    writeFileSync(join(proc, path), text);
  };
  return { proc, write };
}
