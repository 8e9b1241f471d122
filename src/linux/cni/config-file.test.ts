import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, beforeEach, describe, test } from "node:test";
import { type Prefix, parsePrefix } from "../../ip/index.ts";
import { createCniFile } from "./config-file.ts";

const folder = mkdtempSync(join(tmpdir(), "kilomesh-cni-"));
const net = join(folder, "net.d");
const path = join(net, "10-kilo.conflist");
beforeEach(() => rmSync(net, { recursive: true, force: true }));
after(() => rmSync(folder, { recursive: true }));

function ranges(...texts: string[]): Prefix[] {
  return texts.map((text) => parsePrefix(text)).filter((prefix) => prefix !== undefined);
}

const state = { ranges: ranges("10.2.1.0/24"), mtu: 1340 };

/** Starts from a file with this content, writes the state, and returns the resulting JSON. */
async function afterWrite(before: unknown, desired = state): Promise<Record<string, unknown>> {
  const file = createCniFile({ path });
  await createCniFile({ path }).write(state);
  writeFileSync(path, typeof before === "string" ? before : JSON.stringify(before));
  assert.equal(await file.write(desired), true);
  assert.deepEqual(await file.read(), desired);
  assert.equal(await file.write(desired), false, "the second write changes nothing");
  return JSON.parse(readFileSync(path, "utf8"));
}

test("reading a missing file returns undefined and creates nothing", async () => {
  assert.equal(await createCniFile({ path }).read(), undefined);
  assert.throws(() => statSync(net));
});

test("adds the bandwidth plugin once on request, and leaves it to an agent without the request", async () => {
  await createCniFile({ path }).write(state);
  const file = createCniFile({ path, bandwidth: true });
  assert.equal(await file.read(), undefined);
  assert.deepEqual([await file.write(state), await file.write(state)], [true, false]);
  assert.equal(await createCniFile({ path }).write(state), false);
  const types = JSON.parse(readFileSync(path, "utf8")).plugins.map(({ type }: { type: string }) => type);
  assert.deepEqual(types, ["bridge", "portmap", "bandwidth"]);
});

test("finds the file that a runtime would use instead, unless that one runs our plugins", async () => {
  const file = createCniFile({ path });
  await file.write(state);
  for (const name of ["20-later.conflist", "00-ignored.conflist.bak"]) writeFileSync(join(net, name), "{}");
  assert.equal(await file.earlierFile?.(), undefined);
  writeFileSync(join(net, "10-flannel.conflist"), "not even JSON");
  assert.equal(await file.earlierFile?.(), join(net, "10-flannel.conflist"));
  writeFileSync(join(net, "00-multus.conf"), '{"type": "multus-shim"}');
  assert.equal(await file.earlierFile?.(), undefined);
});

test("writes the default configuration with mode 0644 and leaves no temporary file", async () => {
  const file = createCniFile({ path });
  assert.equal(await file.write(state), true);
  assert.deepEqual(JSON.parse(readFileSync(path, "utf8")), {
    cniVersion: "0.4.0",
    name: "kilo",
    plugins: [
      {
        name: "kubernetes",
        type: "bridge",
        bridge: "kube-bridge",
        isDefaultGateway: true,
        forceAddress: true,
        hairpinMode: true,
        mtu: 1340,
        ipam: { type: "host-local", ranges: [[{ subnet: "10.2.1.0/24" }]] },
      },
      { type: "portmap", snat: true, capabilities: { portMappings: true } },
    ],
  });
  assert.equal(statSync(path).mode & 0o777, 0o644);
  assert.deepEqual(readdirSync(net), ["10-kilo.conflist"]);
});

test("does not touch the file when the state is unchanged", async () => {
  const file = createCniFile({ path });
  await file.write(state);
  const before = statSync(path);
  assert.equal(await file.write(state), false);
  assert.deepEqual([statSync(path).ino, statSync(path).mtimeMs], [before.ino, before.mtimeMs]);
});

test("changes only the ranges and MTU in a Kilo file, preserving other keys, plugins and their order", async () => {
  const kilo = {
    name: "kilo",
    cniVersion: "0.3.1",
    x: { y: [1] },
    plugins: [
      { type: "sysctl-like", mtu: 9000 },
      {
        type: "bridge",
        hairpinMode: true,
        mtu: 1420,
        ipam: { routes: [{ dst: "0.0.0.0/0" }], type: "host-local", dataDir: "/run/x" },
      },
      { type: "bandwidth", ipam: { type: "dhcp" } },
    ],
  };
  const written = await afterWrite(kilo);
  const [first, own, last] = kilo.plugins;
  const expected = {
    ...kilo,
    plugins: [
      first,
      { ...own, mtu: 1340, ipam: { ...own?.ipam, ranges: [[{ subnet: "10.2.1.0/24" }]] } },
      last,
    ],
  };
  assert.equal(JSON.stringify(written), JSON.stringify(expected), "the key order is preserved");
});

test("does not rewrite a file that differs only in formatting", async () => {
  const file = createCniFile({ path });
  await file.write(state);
  const compact = JSON.stringify(JSON.parse(readFileSync(path, "utf8")));
  writeFileSync(path, compact);
  assert.equal(await file.write(state), false);
  assert.equal(readFileSync(path, "utf8"), compact);
});

test("replaces an invalid subnet once and keeps the other keys", async () => {
  const written = await afterWrite({
    cniVersion: "0.3.1",
    name: "mine",
    plugins: [
      { type: "bridge", bridge: "cni0", ipam: { type: "host-local", ranges: [[{ subnet: "usePodCidr" }]] } },
    ],
  });
  assert.deepEqual(written, {
    cniVersion: "0.3.1",
    name: "mine",
    plugins: [
      {
        type: "bridge",
        bridge: "cni0",
        ipam: { type: "host-local", ranges: [[{ subnet: "10.2.1.0/24" }]] },
        mtu: 1340,
      },
    ],
  });
});

test("removes a legacy subnet key, which would give pods the addresses of another node", async () => {
  const written = await afterWrite({
    plugins: [{ type: "bridge", mtu: 1340, ipam: { type: "host-local", subnet: "10.9.0.0/24" } }],
  });
  assert.deepEqual(written, {
    plugins: [
      { type: "bridge", mtu: 1340, ipam: { type: "host-local", ranges: [[{ subnet: "10.2.1.0/24" }]] } },
    ],
  });
});

const UNREADABLE = ["", "{", "[]", "null"];

for (const broken of UNREADABLE) {
  test(`replaces an unparsable file that has the default name: ${JSON.stringify(broken)}`, async () => {
    const written = await afterWrite(broken);
    assert.equal(written.name, "kilo");
  });
}

const CALICO = {
  name: "k8s-pod-network",
  cniVersion: "0.3.1",
  plugins: [{ type: "calico", ipam: { type: "calico-ipam" } }, { type: "portmap" }],
};
const FOREIGN = [
  JSON.stringify(CALICO),
  JSON.stringify({ name: "cilium", plugins: [{ type: "cilium-cni" }] }),
  JSON.stringify({ name: "single", type: "bridge", ipam: { type: "host-local" } }),
  '{"plugins":{}}',
];

for (const foreign of FOREIGN) {
  test(`does not overwrite the file of another network: ${foreign.slice(0, 30)}`, async () => {
    await assertRejected("10-kilo.conflist", foreign, "CNI_FOREIGN");
    await assertRejected("10-calico.conflist", foreign, "CNI_FOREIGN");
  });
}

for (const broken of UNREADABLE) {
  test(`does not overwrite an unparsable file with another name: ${JSON.stringify(broken)}`, async () => {
    await assertRejected("05-cilium.conflist", broken, "CNI_FOREIGN");
  });
}

/** Asserts that writing fails with advice, and that neither writing nor removing changes the file. */
async function assertRejected(name: string, content: string, code: string): Promise<void> {
  const at = join(net, name);
  mkdirSync(net, { recursive: true });
  writeFileSync(at, content);
  const file = createCniFile({ path: at });
  assert.equal(await file.read(), undefined);
  const message = /^cannot write CNI file .*set a different --cni-path, or --cni=false/;
  await assert.rejects(file.write(state), { code, message });
  assert.equal(readFileSync(at, "utf8"), content);
  assert.equal(await file.remove(), "kept");
  assert.equal(readFileSync(at, "utf8"), content);
}

describe("removing the file", () => {
  const stateFolder = join(folder, "state");
  const checksumFile = join(stateFolder, "cni-file.sha256");
  /** The content that a version without hairpin mode wrote. */
  const older = (text: string) => text.replace(/.*"hairpinMode".*\n/, "");

  test("removes the file that an older version wrote, and its checksum", async () => {
    await createCniFile({ path, stateFolder }).write(state);
    const text = older(readFileSync(path, "utf8"));
    writeFileSync(path, text);
    writeFileSync(checksumFile, `${createHash("sha256").update(text).digest("hex")}  ${path}\n`);
    const file = createCniFile({ path, stateFolder });
    await file.write({ ...state, mtu: 1300 });
    assert.doesNotMatch(readFileSync(path, "utf8"), /hairpinMode/, "only the MTU has changed");
    assert.equal(await file.remove(), "removed");
    assert.deepEqual([readdirSync(net), readdirSync(stateFolder)], [[], []]);
  });

  test("keeps a file that another program edited, even after kg updated it", async () => {
    const file = createCniFile({ path, stateFolder });
    await file.write(state);
    writeFileSync(path, older(readFileSync(path, "utf8")));
    assert.equal(await file.remove(), "kept");
    await file.write({ ...state, mtu: 1300 });
    assert.equal(await file.remove(), "kept");
    assert.ok(existsSync(path));
  });
});

test("writes one range set per family for dual stack", async () => {
  const file = createCniFile({ path });
  const both = { ranges: ranges("10.2.1.0/24", "fd00:1::/64"), mtu: 1420 };
  await file.write(both);
  assert.deepEqual(await file.read(), both);
  const { plugins } = JSON.parse(readFileSync(path, "utf8"));
  assert.deepEqual(plugins[0].ipam.ranges, [[{ subnet: "10.2.1.0/24" }], [{ subnet: "fd00:1::/64" }]]);
});

test("fails with the file name if the directory cannot be created", async () => {
  writeFileSync(join(folder, "plain"), "");
  const file = createCniFile({ path: join(folder, "plain", "x.conflist") });
  await assert.rejects(file.write(state), {
    code: "CNI_IO",
    message: /cannot (read|write) CNI file .*x\.conflist/,
  });
});

test("reads an unreadable file as undefined, and reports the reason on write", async () => {
  const file = createCniFile({ path: folder });
  assert.equal(await file.read(), undefined);
  await assert.rejects(file.write(state), { code: "CNI_IO", message: /cannot read CNI file/ });
});
