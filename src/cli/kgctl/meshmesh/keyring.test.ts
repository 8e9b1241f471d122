import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { describe, it } from "node:test";
import { keyId, parseKeyring } from "../../../gossip/wire/index.ts";
import { SECRETS } from "../../../kube/index.ts";
import { peer } from "../../../meshmesh/records/records.test-kit.ts";
import { base64, expectResult, gossipKey, startCluster } from "./installation.test-kit.ts";

const [OLD, NEW] = [gossipKey(1), gossipKey(2)];
const [oldId, newId] = [keyId(parseKeyring(OLD)[0]), keyId(parseKeyring(NEW)[0])];

const peerWith = (...gossipKeys: string[]) => ({
  clusters: [
    peer("b", 2, { reachable: false }, { gossipKeys }),
    peer("gone", 3, { admission: "left" }, { gossipKeys: [oldId] }),
  ],
});

const stored = ({ memory }: Awaited<ReturnType<typeof startCluster>>, name = "meshmesh-keys") =>
  Buffer.from(memory.object(SECRETS, name)?.data?.keys ?? "", "base64").toString();

describe("kgctl meshmesh keyring", () => {
  it("generates a new 32-byte key without contacting the cluster", async (t) => {
    const cluster = await startCluster(t);
    const generate = () => expectResult(cluster.kgctl("keyring generate"), 0, /^\S{43}=\n$/);
    assert.notDeepEqual(parseKeyring(await generate()), parseKeyring(await generate()));
    assert.deepEqual(cluster.memory.requests, []);
  });

  it("reads a key file that Windows PowerShell wrote", async (t) => {
    const cluster = await startCluster(t);
    const file = `${cluster.kubeconfig}.key`;
    writeFileSync(file, `\ufeff${NEW}\r\n`, "utf16le");
    await expectResult(cluster.kgctl(`keyring add ${file}`), 0, RegExp(`^Added ${newId}`));
    assert.equal(stored(cluster), `${OLD}\n${NEW}\n`);
  });

  it("allows each step of a rotation only when the other clusters are ready", async (t) => {
    const cluster = await startCluster(t, peerWith(oldId));
    cluster.put("secrets", "meshmesh-keys", { data: { keys: base64(`# keys\r\n${OLD} # first`) } });
    cluster.stdin = NEW;
    await expectResult(cluster.kgctl("keyring use -"), 1, /has no key/);
    await expectResult(cluster.kgctl("keyring add -"), 0, RegExp(`^Added ${newId}`));
    await expectResult(cluster.kgctl("keyring add -"), 0, /already has/);
    await expectResult(
      cluster.kgctl("keyring list"),
      0,
      RegExp(`${oldId} +primary +b +-\n${newId} +installed +- +b\n$`),
    );
    await expectResult(cluster.kgctl("keyring use -"), 1, /would cut off b;/);
    await expectResult(cluster.kgctl(`keyring remove ${oldId} --force`), 1, /encrypts with/);
    assert.equal(stored(cluster), `# keys\n${OLD} # first\n${NEW}\n`);

    cluster.publish(peerWith(oldId, newId));
    await expectResult(cluster.kgctl(`keyring use ${newId}`), 0, /now encrypts with/);
    await expectResult(cluster.kgctl(`keyring remove ${oldId}`), 1, /would cut off b;/);
    assert.equal(stored(cluster), `${NEW}\n# keys\n${OLD} # first\n`);

    cluster.publish(peerWith(newId));
    const output = await expectResult(cluster.kgctl(`keyring remove ${oldId} -o json`), 0, /^{/);
    assert.deepEqual(JSON.parse(output), {
      keys: [{ id: newId, here: "primary", primaryIn: ["b"], missingIn: [] }],
    });
    assert.equal(stored(cluster), `${NEW}\n# keys\n`);
  });

  it("cuts a cluster off with --force", async (t) => {
    const cluster = await startCluster(t, peerWith(oldId));
    cluster.stdin = NEW;
    for (const line of ["add -", "use - --force", `remove ${oldId} --force`])
      await cluster.kgctl(`keyring ${line}`);
    assert.equal(stored(cluster), `${NEW}\n`);
  });

  it("creates the Secret that the Deployment names", async (t) => {
    const cluster = await startCluster(t);
    const containers = [{ args: ["--gossip-key-secret=mine"] }];
    cluster.put("deployments", "meshmesh", { spec: { template: { spec: { containers } } } });
    await expectResult(cluster.kgctl("keyring list"), 1, /there is no Secret kube-system\/mine/);
    cluster.stdin = NEW;
    await expectResult(cluster.kgctl("keyring add -"), 0, /^Added/);
    assert.equal(stored(cluster, "mine"), `${NEW}\n`);
  });

  it("does not overwrite a concurrent change", async (t) => {
    const cluster = await startCluster(t);
    const theirs = { metadata: { resourceVersion: "9" }, data: { keys: base64("theirs") } };
    cluster.onRequest = (request) =>
      request.startsWith("PATCH") && cluster.put("secrets", "meshmesh-keys", theirs);
    cluster.stdin = NEW;
    await expectResult(cluster.kgctl("keyring add -"), 1, /someone else changed the Secret/);
    assert.equal(stored(cluster), "theirs");
  });

  it("rejects bad input without printing a key", async (t) => {
    const cluster = await startCluster(t);
    for (const [line, stdin, code, pattern] of [
      [`add ${NEW}`, "", 2, /takes a file with the key/],
      [`use ${NEW.slice(0, -1)}`, "", 2, /takes a key ID, a file/],
      [NEW, "", 2, /expected one of generate/],
      ["add", "", 2, /takes a file/],
      ["add -", `${NEW}!`, 1, /standard input: line 1/],
      [
        "add -",
        [2, 3, 4, 5, 6, 7, 8, 9].map(gossipKey).join("\n"),
        1,
        /cannot add the key: .*the limit is 8/,
      ],
      ["use -", `${OLD}\n${NEW}`, 1, /expected one key/],
    ] as const) {
      cluster.stdin = stdin;
      const output = await expectResult(cluster.kgctl(`keyring ${line}`), code, pattern);
      assert.ok(!output.includes(NEW.slice(0, 20)), output);
    }
    assert.equal(stored(cluster), `${OLD}\n`);
  });
});
