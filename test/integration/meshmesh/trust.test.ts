/** Credentials and the link probe against a real etcd with Cilium's TLS settings, users and roles. */
import assert from "node:assert/strict";
import { randomInt } from "node:crypto";
import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { describe, it, type TestContext } from "node:test";
import { findPrograms, localProcessStarter } from "../../../src/lab/control-plane/real/index.ts";
import { startMeshEtcd } from "../../../src/lab/meshmesh/etcd.ts";
import { probeLink } from "../../../src/meshmesh/link/probe.ts";
import type { ClusterRecord, KeyFiles, Link, PeerCredentials } from "../../../src/meshmesh/model/index.ts";
import { DAY } from "../../../src/meshmesh/trust/expiry.ts";
import {
  certificatesOf,
  createCa,
  createHierarchy,
  createMesh,
  recordOf,
  START,
  type TestCluster,
  until,
  withBundle,
} from "../../../src/meshmesh/trust/trust.test-kit.ts";
import { systemClock } from "../../../src/runtime/index.ts";

type Certificates = Awaited<ReturnType<typeof certificatesOf>> & { serverBundle?: string };

const PORT = 12379;
const OK = { ok: true };

/** Starts the etcd of cluster `b`. */
async function startEtcd(t: TestContext, tls: Certificates) {
  const folder = await mkdtemp(join(tmpdir(), "kilomesh-trust-"));
  const address = `127.${randomInt(1, 255)}.${randomInt(256)}.${randomInt(1, 255)}`;
  const filesOf = ({ server, admin, serverBundle }: Certificates) => ({
    ca: serverBundle ?? server.ca,
    server,
    admin: { certificate: admin.certificate, key: admin.key },
  });
  const etcd = await startMeshEtcd({
    program: (await findPrograms("scripts/kubernetes.sh"))("etcd").path,
    folder,
    name: "b",
    id: recordOf("b", tls).id,
    address,
    port: PORT,
    start: localProcessStarter(folder),
    tls: filesOf(tls),
  });
  t.after(async () => {
    await etcd.close();
    await rm(folder, { recursive: true });
  });
  return {
    ...etcd,
    endpoint: { ips: [address], port: PORT },
    restart: (next: Certificates) => etcd.restart(filesOf(next)),
    /** Replaces the files without a restart, as the kubelet does. */
    async mount(next: Certificates) {
      const { ca, server } = filesOf(next);
      const files = { "ca.crt": ca, "tls.crt": server.certificate, "tls.key": server.key };
      for (const [name, text] of Object.entries(files)) await writeFile(join(folder, name), text);
    },
  };
}

function probe(record: ClusterRecord, files: KeyFiles, options = {}): Promise<Link> {
  const credentials = { kind: "shared", files, revision: "" } as const;
  return probeLink({ record, credentials }, { domain: "mesh.cilium.io", clock: systemClock, ...options });
}

/** Connects anew as Cilium does: with the current key pair, but with the CA file of the entry's last change. */
function ciliumOf(client: TestCluster, server: TestCluster): () => Promise<Link> {
  let loaded: PeerCredentials | undefined;
  return () => {
    const current = client.result.credentials.get(server.name);
    assert.ok(current, `no credentials: ${client.codes()}`);
    if (loaded?.revision !== current.revision) loaded = current;
    return probe(server.record(), { ...current.files, ca: loaded.files.ca });
  };
}

async function fails(link: Promise<Link>, stage: string, reason: RegExp): Promise<void> {
  const result = await link;
  assert.ok(!result.ok, `expected ${reason}`);
  assert.match(result.reason, reason);
  assert.equal(result.failedAt, stage);
}

/** Two clusters with separate CAs, of which `b` has an etcd and has issued a certificate to `a`. */
async function separatePair(t: TestContext, tls: Certificates, start = START) {
  const etcd = await startEtcd(t, tls);
  const mesh = createMesh(start);
  const a = mesh.add("a", await certificatesOf(await createCa()), { separateCas: true });
  const b = mesh.add("b", tls, { separateCas: true, authMode: "legacy", endpoint: etcd.endpoint });
  const received = async (count: number) => {
    mesh.reconcile();
    await until(() => a.trust.counters.received === count);
  };
  await received(1);
  return { etcd, mesh, a, b, received, connect: ciliumOf(a, b) };
}

describe("issued certificates", () => {
  it("log in to etcd in each auth mode", async (t) => {
    const { etcd, b, received, connect } = await separatePair(
      t,
      await certificatesOf(await createCa({ rsa: true })),
    );
    assert.deepEqual(await connect(), OK);
    b.settings.authMode = "migration";
    await received(1);
    assert.deepEqual(await connect(), OK);
    b.settings.authMode = "cluster";
    await received(2);
    await fails(connect(), "authorization", /no user remote-a/);
    await etcd.setUsers([{ name: "remote-a", role: "remote" }]);
    assert.deepEqual(await connect(), OK);
    await etcd.setUsers([]);
    await fails(connect(), "authorization", /no user remote-a/);
  });

  it("work from an intermediate CA, whether the root or the intermediate is trusted", async (t) => {
    const { root, intermediate } = await createHierarchy();
    const ca = await intermediate("b");
    const { etcd, a, b, received, connect } = await separatePair(t, await certificatesOf(ca, { root }));
    assert.deepEqual(await connect(), OK);

    const tls = await certificatesOf(ca);
    // The lab's own etcd client needs the root.
    await etcd.restart({ ...tls, serverBundle: ca.certificate + root });
    b.tls = tls;
    await received(2);
    assert.equal(a.issued.get("b")?.ca, ca.certificate);
    assert.deepEqual(await connect(), OK);
  });

  it("are renewed while the old one still works", async (t) => {
    const { mesh, a, received, connect } = await separatePair(
      t,
      await certificatesOf(await createCa()),
      START - 61 * DAY,
    );
    const old = a.issued.get("b")?.certificate;
    mesh.clock.set(61 * DAY);
    mesh.alter = () => undefined;
    mesh.reconcile();
    assert.deepEqual(await connect(), OK);
    mesh.alter = (body) => body;
    await mesh.clock.advance(2_000);
    await received(2);
    assert.notEqual(a.issued.get("b")?.certificate, old);
    assert.deepEqual(await connect(), OK);
  });
});

describe("a CA rotation", () => {
  async function authorities() {
    const [old, next] = [await createCa(), await createCa({ from: -200 })];
    const [before, after] = [await certificatesOf(old), await certificatesOf(next)];
    return { before, added: withBundle(before, old, next), switched: withBundle(after, old, next), after };
  }

  it("allows a new connection at every step with separate CAs", async (t) => {
    const { before, added, switched, after } = await authorities();
    const { etcd, mesh, a, b, received, connect } = await separatePair(t, before);
    const steps = [
      { tls: added, apply: etcd.restart, codes: ["ca-rotation-switch"] },
      { tls: switched, apply: etcd.mount, codes: ["ca-rotation-finish"] },
      { tls: after, apply: etcd.restart, codes: [] },
    ];
    assert.deepEqual(await connect(), OK);
    for (const [index, { tls, apply, codes }] of steps.entries()) {
      const files = a.issued.get("b") as KeyFiles;
      b.tls = tls;
      await received(index + 2);
      assert.deepEqual(await connect(), OK, `step ${index + 1}: new files, and etcd has not changed yet`);
      await apply(tls);
      assert.deepEqual(await probe(b.record(), files), OK, `step ${index + 1}: old files`);
      assert.deepEqual(await connect(), OK, `step ${index + 1}: new files`);
      await mesh.clock.advance(180_000);
      assert.deepEqual([a.codes(), b.codes()], [[], codes]);
    }
    await fails(probe(b.record(), { ...before.remote, ca: after.server.ca }), "tls", /rejects the client/);
  });

  for (const order of ["server first", "client first"]) {
    it(`allows a new connection at every step with a shared CA, ${order}`, async (t) => {
      const { before, added, switched, after } = await authorities();
      const etcd = await startEtcd(t, before);
      const mesh = createMesh();
      const [a, b] = [mesh.add("a", before), mesh.add("b", before, { endpoint: etcd.endpoint })];
      const connect = ciliumOf(a, b);
      mesh.reconcile();
      assert.deepEqual(await connect(), OK);
      for (const [index, tls] of [added, switched, after].entries()) {
        for (const cluster of order === "server first" ? [b, a] : [a, b]) {
          cluster.tls = tls;
          if (cluster === b) await (tls === switched ? etcd.mount(tls) : etcd.restart(tls));
          mesh.reconcile();
          assert.deepEqual(await connect(), OK, `step ${index + 1} in ${cluster.name}`);
        }
        await mesh.clock.advance(180_000);
        assert.deepEqual(b.codes(), [["ca-rotation-switch"], ["ca-rotation-finish"], []][index]);
      }
    });
  }

  it("needs the restart of etcd after the new CA is added", async (t) => {
    const { before, added, switched } = await authorities();
    const etcd = await startEtcd(t, before);
    const record = recordOf("b", added, { endpoint: etcd.endpoint });
    const files = { ...switched.remote, ca: switched.clientBundle };
    await etcd.mount(added);
    await fails(probe(record, files), "tls", /has not restarted/);
    await etcd.restart(added);
    assert.deepEqual(await probe(record, files), OK);
  });
});

describe("the link probe", () => {
  it("names the stage and the cause of each failure", async (t) => {
    const ca = await createCa();
    const [tls, foreign] = [await certificatesOf(ca), await certificatesOf(await createCa())];
    const etcd = await startEtcd(t, tls);
    const { endpoint } = etcd;
    const record = recordOf("b", tls, { endpoint });
    const at = (changes: object) => ({ ...record, endpoint: { ...endpoint, ...changes } });
    const [ip = ""] = endpoint.ips;
    const { remote } = tls;

    assert.deepEqual(await probe(record, remote), OK);
    assert.deepEqual(
      await probe(at({ ips: [ip.replace(/\d+$/, "0"), ip] }), remote),
      OK,
      "tries the next address",
    );
    // The resolver rejects a label of this length without sending a query.
    await fails(probe(at({ address: `${"x".repeat(64)}.invalid` }), remote), "dns", /cannot resolve/);
    await fails(probe(at({ port: PORT + 2 }), remote), "tcp", /ECONNREFUSED/);
    await fails(probe(at({ port: PORT + 1 }), remote), "tls", /handshake failed/);
    await fails(probe(record, { ...remote, key: foreign.remote.key }), "tls", /handshake failed/);
    await fails(probe(record, foreign.remote), "tls", /not from a trusted CA/);
    await fails(
      probe(record, remote, { domain: "other.example" }),
      "tls",
      /does not cover the name b\.other\.example/,
    );
    await fails(probe(at({ address: ip }), remote), "tls", /does not cover the name 127\./);
    await fails(probe(record, { ...foreign.remote, ca: remote.ca }), "tls", /rejects the client certificate/);
    await fails(probe(record, (await certificatesOf(ca, { days: -1 })).remote), "tls", /expired/);
    await fails(
      probe(record, (await certificatesOf(ca, { user: "remote-x" })).remote),
      "authorization",
      /no user remote-x/,
    );

    const other = { ...record, name: "c" };
    const own = { ownCertificate: tls.server.certificate };
    await fails(probe(other, remote), "cluster-config", /cluster with another name/);
    await fails(probe(other, remote, own), "cluster-config", /own etcd answered/);
    await fails(probe(other, foreign.remote, own), "tls", /own etcd answered/);
    await fails(probe({ ...record, id: 7 }, remote), "cluster-config", /cluster ID 98, but the record has 7/);

    // Before Cilium 1.17 the remote role may read every cluster's config, as the administrator may here.
    await fails(probe(other, tls.admin), "cluster-config", /does not exist/);
    await etcd.put(
      "cilium/cluster-config/c",
      JSON.stringify({ id: record.id, capabilities: { cached: true } }),
    );
    await fails(probe(other, tls.admin), "cluster-config", /KVStoreMesh copy/);
    for (const [value, reason] of [
      ["null", /no cluster ID/],
      ["{", /no cluster ID/],
      ["x".repeat(100_000), /too large/],
    ] as const) {
      await etcd.put("cilium/cluster-config/b", value);
      await fails(probe(record, remote), "cluster-config", reason);
    }
  });
});
