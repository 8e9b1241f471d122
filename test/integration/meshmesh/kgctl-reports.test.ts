/** `kgctl meshmesh status`, `doctor` and `plan`, with the Cilium objects of the lab. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { gzipSync } from "node:zlib";
import { base64, expectResult, startCluster } from "../../../src/cli/kgctl/meshmesh/installation.test-kit.ts";
import { CONFIG_MAPS } from "../../../src/kube/index.ts";
import { FORBIDDEN } from "../../../src/kube/memory-server.test-kit.ts";
import { ciliumObjects } from "../../../src/lab/meshmesh/cilium-objects.ts";
import { FIELD_MANAGER } from "../../../src/meshmesh/model/index.ts";
import { parseAllowList } from "../../../src/meshmesh/records/index.ts";
import { peer } from "../../../src/meshmesh/records/records.test-kit.ts";
import { trustClaims } from "../../../src/meshmesh/trust/index.ts";
import { certificatesOf, createCa } from "../../../src/meshmesh/trust/trust.test-kit.ts";

type Cluster = Awaited<ReturnType<typeof startCluster>>;

const tls = await certificatesOf(await createCa());
const trust = trustClaims(tls, { separateCas: false });

function installCilium(cluster: Cluster, changes = {}): void {
  const service = { externalIPs: ["192.0.2.1"], type: "ClusterIP" } as const;
  for (const object of ciliumObjects({
    name: "a",
    id: 1,
    podCidr: "10.1.0.0/16",
    tls,
    service,
    ...changes,
  })) {
    cluster.put(`${object.kind?.toLowerCase()}s`, object.metadata.name, object);
  }
}

const failing = { link: { ok: false, failedAt: "tls", reason: "expired" } } as const;
const hostile = {
  code: "x\x1b[2J",
  severity: "error",
  cluster: "\x1b[2J",
  message: "\x1b[2J",
  fix: "\r",
} as const;

describe("kgctl meshmesh status", () => {
  it("shows each cluster", async (t) => {
    const cluster = await startCluster(t, {
      clusters: [
        peer("b", 2),
        peer("c", 3, { ...failing, reachable: false, unreachableSince: "2027-01-01T00:00:00Z" }),
        peer("d", 4, { admission: "evicted", evictedBy: "b", entry: "absent", link: undefined }),
      ],
      orphans: ["old"],
    });
    const output = await expectResult(cluster.kgctl("status"), 0, /^Cluster: +a \(ID 1\)\n/);
    assert.match(output, /b +2 +\S{8} +accepted +reachable +192.0.2.2:2379 +written +up\n/);
    assert.match(output, /c +3 .* unreachable since 2027-01-01T00:00:00Z .* fails at tls\n/);
    assert.match(output, /d +4 .* evicted by b +- +- +absent +-\n/);
    assert.match(output, /Entries without a record:\n {2}old\n/);
  });

  it("says when no pod runs", async (t) => {
    const cluster = await startCluster(t);
    assert.equal(JSON.parse((await cluster.kgctl("status -o json")).output).pod, "pod-1");
    cluster.renewLease(700);
    await expectResult(cluster.kgctl("status"), 1, /none runs; this status is out of date/);
    cluster.put("leases", "meshmesh", {
      spec: { renewTime: new Date().toISOString(), leaseDurationSeconds: 600 },
    });
    await expectResult(cluster.kgctl("status -o json"), 1, /"pod": null/);
  });

  it("prints an entry that the allow-list accepts", async (t) => {
    const { record } = peer("007", 7);
    const cluster = await startCluster(t, { record, key: record.key });
    const { output } = await cluster.kgctl("status --allow-list-entry");
    assert.deepEqual(parseAllowList(output), [{ name: "007", key: record.key, id: 7 }]);
  });

  it("reads a gzipped status, and explains a missing or invalid one", async (t) => {
    const cluster = await startCluster(t);
    const text = cluster.memory.object(CONFIG_MAPS, "meshmesh-status")?.data?.["status.json"] ?? "";
    for (const [fields, code, pattern] of [
      [{ binaryData: { "status.json.gz": gzipSync(text).toString("base64") } }, 0, /b +2/],
      [{}, 1, /has not published a status yet/],
      [{ data: { "status.json": "{}" } }, 1, /does not hold a valid status/],
    ] as const) {
      cluster.put("configmaps", "meshmesh-status", fields);
      await expectResult(cluster.kgctl("status"), code, pattern);
    }
    cluster.memory.objects.clear();
    await expectResult(cluster.kgctl("status -n x"), 1, /not installed in the namespace x/);
  });

  it("prints no control characters from the cluster, nor do the other commands", async (t) => {
    const name = "\x1b[2J";
    const clusters = [peer("b", 2, { ...failing, evictedBy: name }, { name, gossipKeys: [name] })];
    const cluster = await startCluster(t, { clusters, orphans: [name], problems: [hostile], version: name });
    for (const line of ["status", "doctor", "keyring list", "evict [2J"]) {
      const { output } = await cluster.kgctl(line);
      assert.match(output, /\\u001b\[2J/, line);
      assert.doesNotMatch(output, /[^\n -~]/, line);
    }
  });
});

describe("kgctl meshmesh doctor", () => {
  const report = async (cluster: Cluster) => JSON.parse((await cluster.kgctl("doctor -o json")).output);
  const codes = async (cluster: Cluster) =>
    (await report(cluster)).problems.map(({ code }: { code: string }) => code);

  it("has the exit codes of kgctl doctor", async (t) => {
    const cluster = await startCluster(t);
    await expectResult(cluster.kgctl("doctor"), 0, /^The mesh is healthy. Connected to 2 of 2 clusters.\n$/);
    cluster.publish({
      problems: [{ code: "version-skew", severity: "warning", message: "why", fix: "how" }],
    });
    await expectResult(
      cluster.kgctl("doctor"),
      0,
      /^warning version-skew\n {2}Cause: why\n {2}Fix: {3}how\n/,
    );
    await expectResult(cluster.kgctl("doctor --fail-on=warning"), 1, /Found 0 errors and 1 warning/);
    await expectResult(cluster.kgctl("doctor --fail-on=warning --ignore=version-skew"), 0, /healthy/);
    cluster.onRequest = (request) => {
      if (request === "GET meshmesh-keys") throw FORBIDDEN;
    };
    await expectResult(cluster.kgctl("doctor"), 3, /Not checked:\n.*meshmesh-keys/);
  });

  it("names the first broken step of each cluster", async (t) => {
    const cluster = await startCluster(t, {
      clusters: [
        peer("b", 2, { admission: "blocked" }, { endpoint: undefined }),
        peer("c", 3, { admission: "blocked", entry: "absent" }),
        peer("d", 4, { entry: "foreign", ...failing }),
        peer("e", 5, failing),
        peer("f", 6, { link: undefined }),
        peer("g", 7),
        peer("h", 8, { admission: "left" }),
      ],
      orphans: ["old"],
    });
    const { result, peers } = await report(cluster);
    assert.deepEqual(
      [
        result,
        ...peers.map(({ name, state, step = "" }: Record<string, string>) => `${name} ${state} ${step}`),
      ],
      [
        "warning",
        "b broken record",
        "c broken admission",
        "d broken entry",
        "e broken link",
        "f unchecked link",
        "g connected ",
        "old broken record",
      ],
    );
    await expectResult(cluster.kgctl("doctor --fail-on=warning"), 1, /e +link +it fails at tls: expired\n/);
  });

  it("reports a blocked cluster once, not for each other cluster", async (t) => {
    const problem = { code: "duplicate-id", severity: "error", cluster: "b", message: "", fix: "" } as const;
    const cluster = await startCluster(t, { phase: "blocked", problems: [problem] });
    assert.deepEqual(await codes(cluster), ["duplicate-id"]);
  });

  it("finds what a pod that does not run cannot report", async (t) => {
    const cluster = await startCluster(t);
    cluster.renewLease(700);
    installCilium(cluster, { id: 0 });
    const containers = [{ args: ["--admission=allow-list"] }];
    cluster.put("deployments", "meshmesh", { spec: { template: { spec: { containers } } } });
    cluster.put("configmaps", "meshmesh-status");
    cluster.memory.remove(CONFIG_MAPS, "meshmesh-state");
    cluster.put("secrets", "meshmesh-keys", { data: { keys: base64("hunter2") } });
    cluster.put("secrets", "meshmesh-identity", { data: { "identity.key": base64("hunter2") } });
    assert.deepEqual(await codes(cluster), [
      "no-pod",
      "object-missing",
      "invalid-identity",
      "invalid-keyring",
      "invalid-allow-list",
      "invalid-cluster-identity",
    ]);
    assert.doesNotMatch(await expectResult(cluster.kgctl("doctor"), 1, /Found 6 errors/), /hunter2/);
  });

  it("reports a missing installation and an unreadable cluster", async (t) => {
    const cluster = await startCluster(t);
    cluster.memory.objects.clear();
    assert.deepEqual(await codes(cluster), ["not-installed"]);
    cluster.memory.faults.set("client", FORBIDDEN);
    assert.deepEqual(await codes(cluster), ["cluster-unreadable"]);
  });
});

describe("kgctl meshmesh plan", () => {
  it("shows the mode and the record before installation", async (t) => {
    const cluster = await startCluster(t);
    cluster.memory.objects.clear();
    await expectResult(cluster.kgctl("plan"), 1, /error cilium-missing/);
    installCilium(cluster, { version: "1.18.2", kvstoreMesh: false });
    const output = await expectResult(
      cluster.kgctl("plan --apiserver-port=443"),
      0,
      /Version: +1.18.2\n +KVStoreMesh: +off\n +Auth mode: +legacy/,
    );
    assert.match(output, /Endpoint: +192.0.2.1:443\n +Pod ranges: +10.1.0.0\/16\n/);
  });

  it("lists the chart's values that an existing Cilium needs", async (t) => {
    const cluster = await startCluster(t);
    cluster.memory.objects.clear();
    installCilium(cluster, { version: "1.17.3" });
    cluster.put("secrets", "cilium-kvstoremesh");
    const { chartValues } = JSON.parse((await cluster.kgctl("plan -o json")).output);
    assert.deepEqual(chartValues, [
      "cilium.create.kvstoremeshSecret=false",
      "cilium.hostAliases=kvstoremesh",
    ]);
    await expectResult(
      cluster.kgctl("plan"),
      0,
      /chart with:\n +--set cilium.create.kvstoremeshSecret=false\n/,
    );
  });

  it("lists changes with their reasons, and neither writes nor prints a key", async (t) => {
    const cluster = await startCluster(t, {
      clusters: [peer("b", 2, {}, { trust }), peer("c", 3, { admission: "left" }), peer("d", 4)],
      orphans: ["old"],
    });
    installCilium(cluster, { kvstoreMesh: false });
    const managedFields = [
      { manager: FIELD_MANAGER, operation: "Apply", fieldsV1: { "f:data": { "f:c": {}, "f:old": {} } } },
    ];
    cluster.put("secrets", "cilium-clustermesh", {
      metadata: { managedFields },
      data: { c: base64("x"), old: base64("x") },
    });
    cluster.put("configmaps", "clustermesh-remote-users");
    const output = await expectResult(cluster.kgctl("plan -o json"), 1, /"code": "ca-mismatch"/);
    const { changes, orphans } = JSON.parse(output);
    assert.deepEqual(
      [
        orphans,
        ...changes.map(({ action, key, reason }: Record<string, string>) => `${action} ${key}: ${reason}`),
      ],
      [
        ["old"],
        "remove c: c has left",
        "add remote-b: b is accepted",
        "add remote-d: d is accepted",
        "add b: b is accepted",
      ],
    );
    assert.doesNotMatch(output, /PRIVATE KEY|LS0tLS1CRUdJTi/);
    cluster.publish({ phase: "left" });
    await expectResult(
      cluster.kgctl("plan"),
      0,
      /remove +Secret\/cilium-clustermesh +old +this cluster has left/,
    );
    assert.deepEqual(
      cluster.memory.requests.filter((request) => !request.startsWith("get")),
      [],
    );
  });
});
