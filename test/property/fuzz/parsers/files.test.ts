/** Fuzzes the input that comes from host files, DNS and the output of other programs. */
import assert from "node:assert/strict";
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { createServer, type Server } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, describe, it } from "node:test";
import fc from "fast-check";
import { createResolver } from "../../../../src/agent/host/resolver.ts";
import { readCounter } from "../../../../src/lab/run/inspect/convergence.ts";
import {
  readAddresses,
  readDevices,
  readRoutes,
  readRules,
  readSets,
} from "../../../../src/lab/run/inspect/parse.ts";
import { readWarnings } from "../../../../src/lab/run/inspect/problems.ts";
import { CniFileError, createCniFile } from "../../../../src/linux/cni/config-file.ts";
import { CNI_PLUGINS, CniPluginError, installCniPlugins } from "../../../../src/linux/cni/plugins.ts";
import { DeviceError } from "../../../../src/linux/wireguard/errors.ts";
import { KeyFileError, readKey } from "../../../../src/linux/wireguard/key-file.ts";
import { readUserspace } from "../../../../src/linux/wireguard/uapi-client.ts";
import { key, prefix } from "../../../../src/mesh/fixtures.test-kit.ts";
import { UAPI_REPLY } from "../generators/kernel-samples.ts";
import { mutatedBytes, mutatedText, NASTY_JSON } from "../generators/mutations.ts";
import { runs } from "../runs.ts";
import { assertLinearTime, onlyRejects } from "./assertions.ts";

const folder = mkdtempSync(join(tmpdir(), "kilomesh-fuzz-"));
after(() => rmSync(folder, { recursive: true }));

const CONFLIST = JSON.stringify({
  cniVersion: "0.4.0",
  name: "kilo",
  plugins: [
    { type: "bridge", mtu: 1420, ipam: { type: "host-local", ranges: [[{ subnet: "10.244.0.0/24" }]] } },
    { type: "portmap", snat: true },
  ],
});

describe("the key file", () => {
  const path = join(folder, "key");

  it("yields a key, or a KeyFileError that does not quote the content", async () => {
    const sample = `${key(7)}\n`;
    await fc.assert(
      fc.asyncProperty(mutatedText([sample]), async (text) => {
        writeFileSync(path, text, { mode: 0o600 });
        const read = await onlyRejects(readKey(path), KeyFileError);
        assert.ok(read === undefined || read.revealText().length === 44);
        await readKey(path).catch((error) => assert.doesNotMatch(String(error), /BwcHBwcH/));
      }),
      runs(40, [[sample]]),
    );
  });

  it("is rejected if it is too large, a folder or a device", async () => {
    writeFileSync(path, "A".repeat(50_000_000), { mode: 0o600 });
    await assert.rejects(readKey(path), { code: "KEY_CORRUPT" });
    await assert.rejects(readKey(folder), KeyFileError);
    await assert.rejects(readKey("/dev/null"), KeyFileError);
  });
});

describe("the record of installed CNI plugins", () => {
  it("never causes a foreign plugin to be replaced", async () => {
    const [from, to] = [join(folder, "image"), join(folder, "host")];
    const record = JSON.stringify({ bridge: "0".repeat(64), portmap: "1" });
    for (const directory of [from, to]) {
      mkdirSync(directory);
      for (const name of CNI_PLUGINS) writeFileSync(join(directory, name), directory);
    }
    await fc.assert(
      fc.asyncProperty(fc.oneof(mutatedText([record]), fc.constantFrom(...NASTY_JSON)), async (text) => {
        writeFileSync(join(folder, "cni-plugins.json"), text);
        await onlyRejects(installCniPlugins({ from, to, stateFolder: folder }), CniPluginError);
        for (const name of CNI_PLUGINS) assert.equal(readFileSync(join(to, name), "utf8"), to);
      }),
      runs(20, [[record]]),
    );
  });
});

describe("the CNI file", () => {
  const path = join(folder, "10-kilo.conflist");
  const state = { ranges: [prefix("10.244.7.0/24")], mtu: 1370 };

  it("is written correctly or left unchanged with a CniFileError, whatever it contained", async () => {
    const file = createCniFile({ path });
    await fc.assert(
      fc.asyncProperty(
        fc.oneof(mutatedText([CONFLIST]), fc.constantFrom(...NASTY_JSON, deepPlugin())),
        async (text) => {
          writeFileSync(path, text);
          await file.read();
          const written = await onlyRejects(file.write(state), CniFileError);
          if (written === undefined)
            assert.equal(
              readFileSync(path, "utf8"),
              Buffer.from(text).toString(),
              "a rejected file is unchanged",
            );
          else assert.deepEqual(await file.read(), state);
        },
      ),
      runs(40, [[CONFLIST], [deepPlugin()]]),
    );
  });

  it("is treated as foreign and left unchanged if it is huge or deeply nested", async () => {
    for (const text of [deepPlugin(), `${CONFLIST}${" ".repeat(2_000_000)}`]) {
      writeFileSync(path, text);
      await assert.rejects(createCniFile({ path }).write(state), { code: "CNI_FOREIGN" });
      assert.equal(readFileSync(path, "utf8"), text);
    }
  });
});

describe("a userspace device", () => {
  it("may send any reply in any chunks; it is parsed, or rejected with a DeviceError", async () => {
    const path = join(folder, "x.sock");
    let reply: readonly Uint8Array[] = [];
    const server = createServer((socket) => {
      socket.on("error", () => {});
      socket.on("data", () => {
        for (const piece of reply) socket.write(piece);
        socket.end();
      });
    });
    await listening(server, path);
    try {
      await fc.assert(
        fc.asyncProperty(mutatedBytes([Buffer.from(UAPI_REPLY)]), fc.nat(), async (bytes, cut) => {
          const at = cut % (bytes.length + 1);
          reply = [bytes.subarray(0, at), bytes.subarray(at)];
          await onlyRejects(readUserspace(path), DeviceError);
        }),
        runs(40),
      );
    } finally {
      server.close();
    }
  });
});

describe("the resolver", () => {
  it("ignores invalid DNS answers and never throws", async () => {
    const answers = fc.array(mutatedText(["203.0.113.1", "2001:db8::1", "127.0.0.1"]), { maxLength: 5 });
    await fc.assert(
      fc.asyncProperty(fc.array(fc.option(answers), { minLength: 1, maxLength: 4 }), async (responses) => {
        let now = 0;
        let index = 0;
        const lookup = async (): Promise<readonly string[]> => {
          const answer = responses[index++ % responses.length];
          if (answer === null || answer === undefined) throw new Error("SERVFAIL");
          return answer;
        };
        const resolver = createResolver({
          lookup,
          onChange: () => {},
          onFailure: () => {},
          now: () => now,
          random: () => 0.5,
        });
        for (let i = 0; i < 6; i++) {
          for (const { text } of resolver.resolve("a.example")) assert.ok(text.length <= 45);
          await new Promise((resolve) => setImmediate(resolve));
          now += 90_000;
          resolver.refresh();
        }
      }),
      runs(40),
    );
  });
});

describe("the lab's parsers of program output", () => {
  it("accept malformed text and run in linear time", () => {
    const links = JSON.stringify([
      { ifname: "eth0", mtu: 1500, addr_info: [{ local: "10.0.0.1", prefixlen: 24, scope: "global" }] },
    ]);
    const routes = JSON.stringify([{ dst: "10.0.0.0/8", dev: "kilo0", table: "main", metric: 0 }]);
    const dump = `kilo0\t${key(1)}\t51820\nkilo0\t${key(2)}\t203.0.113.1:1\t10.0.0.0/8\t1700000000\t1\t2\t25`;
    const log =
      '{"level":"warn","msg":"node is stale","object":"Node a"}\n{"level":"info","msg":"no longer: node is stale"}';
    fc.assert(
      fc.property(
        mutatedText([dump]),
        mutatedText([log]),
        mutatedText(["0: from all lookup local\n100: from 10.0.0.0/8 lookup 1107"]),
        (dumped, logged, rules) => {
          readDevices(dumped, new Map(), 1_700_000_000);
          readWarnings("a", logged);
          readRules(rules);
          readCounter(rules, "0");
        },
      ),
      runs(60),
    );
    assert.equal(readAddresses(links).length, 1);
    assert.equal(readRoutes(routes).length, 1);
    assert.deepEqual(readSets(""), []);
    assertLinearTime(
      (size) => `${log}\n`.repeat(size),
      (text) => readWarnings("a", text),
      500,
    );
  });
});

/** Returns our configuration with one field that is nested too deeply to serialize. */
function deepPlugin(): string {
  return CONFLIST.replace('"snat":true', `"snat":${"[".repeat(50_000)}${"]".repeat(50_000)}`);
}

function listening(server: Server, path: string): Promise<void> {
  return new Promise((resolve, reject) => {
    server.on("error", reject);
    server.listen(path, resolve);
  });
}
