import assert from "node:assert/strict";
import { describe, it } from "node:test";
import {
  key,
  NOW,
  type NodeSketch,
  node,
  planInput,
  versionWithClaim,
  versionWithLevel,
} from "../../mesh/fixtures.test-kit.ts";
import { INSTALLED, kiloContainer, kiloDaemonSet, ownDaemonSet, SIDECAR } from "./fixtures.test-kit.ts";
import { type DaemonSet, findInstallations } from "./objects.ts";
import { type PreflightInput, preflight } from "./preflight.ts";
import { translate } from "./values.ts";

const ADD_ON = ["--cni=false", "--local=false", "--internal-cidr=$(NODE_IP)/32"];

function meshOf(...changes: readonly Partial<NodeSketch>[]) {
  const nodes = [1, 2, 3].map((n) =>
    node({
      name: `n${n}`,
      location: n < 3 ? "north" : "south",
      endpoint: `203.0.113.${n}:51820`,
      internalIP: `10.0.0.${n}/24`,
      podCIDR: `10.244.${n}.0/24`,
      key: key(n),
      kilo: true,
      ...changes[n - 1],
    }),
  );
  return planInput("", { nodes, peers: [] });
}

function check(daemonSets: readonly DaemonSet[], rest: Partial<PreflightInput> = {}) {
  const installations = findInstallations(daemonSets, "kube-system", "kilomesh");
  return preflight({ installations, mesh: meshOf(), cilium: undefined, flannel: undefined, ...rest });
}

const codes = (...args: Parameters<typeof check>) =>
  check(...args).findings.map(({ severity, code }) => `${severity} ${code}`);

describe("the translation of Kilo's DaemonSet", () => {
  function assertValues(daemonSet: DaemonSet, expected: object) {
    const { values, untranslated } = translate(daemonSet);
    assert.deepEqual([{ ...values, ...expected }, untranslated], [values, []]);
  }

  it("uses Kilo's defaults, and kubeadm's kubeconfig", () => {
    assertValues(kiloDaemonSet(), {
      "mesh.encapsulate": "always",
      "cni.enabled": true,
      "api.kubeconfig.configMap": "kube-proxy",
      "api.kubeconfig.key": "kubeconfig.conf",
    });
  });

  it("reads pflag's syntax and literal variables", () => {
    const flags = "--port 1 --port $(PORT) --iptables-forward-rules --local=0 --mtu=1300 --listen=:9";
    const lists = ["--service-cidr=10.96.0.0/12,fd00::/108", "--service-cidr", "10.43.0.0/16"];
    const container = {
      ...kiloContainer(...flags.split(" "), ...lists),
      env: [{ name: "PORT", value: "7" }],
    };
    assertValues(kiloDaemonSet([], { containers: [container] }), {
      "mesh.port": 7,
      "mesh.local": false,
      "mesh.mtu": 1300,
      "mesh.serviceCIDRs": ["10.96.0.0/12", "fd00::/108", "10.43.0.0/16"],
      "iptables.forwardRules": true,
      "agent.port": 9,
    });
  });

  it("finds the directories of Typhoon and the API server of k3s", () => {
    const volumes = [
      { name: "cni", hostPath: { path: "/etc/kubernetes/cni/net.d" } },
      { name: "k3s", hostPath: { path: "/var/lib/rancher/k3s/agent" } },
    ];
    assertValues(kiloDaemonSet([], { volumes }), {
      "cni.configFolder": "/etc/kubernetes/cni/net.d",
      "api.server": "https://127.0.0.1:6444",
    });
  });

  it("selects add-on mode", () => {
    const flags = [
      ...ADD_ON,
      "--compatibility=cilium",
      "--encapsulate=crosssubnet",
      "--clean-up-interface=true",
    ];
    assertValues(kiloDaemonSet(flags), {
      "cni.compatibility": "cilium",
      "cni.encapsulate": "crosssubnet",
      "mesh.internalCIDRs": [],
    });
  });

  it("keeps --create-interface=false only if the device outlives the pod", () => {
    const flag = "--create-interface=false";
    assertValues(kiloDaemonSet([flag]), { "agent.extraArgs": [flag] });
    assertValues(kiloDaemonSet([], { containers: [SIDECAR, kiloContainer(flag)] }), {
      "agent.extraArgs": [],
    });
  });

  it("lists what it cannot express", () => {
    const flags = ["--compatibility=flannel", "--cni=false", "--subnet=$(SUBNET)", "--of-a-fork=1"];
    assert.deepEqual(translate(kiloDaemonSet(flags)).untranslated, ["--local=true", ...flags.slice(2)]);
  });
});

describe("the preflight check", () => {
  const { agent, tunnel, stopKilo } = INSTALLED;
  const kilo = kiloDaemonSet();
  const withSidecar = kiloDaemonSet([], { containers: [SIDECAR, kiloContainer()] }, "kilo-userspace");

  it("finds nothing in a stock installation, before and after installing the chart", () => {
    assert.deepEqual([codes([kilo]), codes([kilo, agent, tunnel, stopKilo])], [[], []]);
    assert.deepEqual(check([kilo]).nodes, { kilo: ["n1", "n2", "n3"], kilomesh: [] });
  });

  it("names the settings in which Kilomesh differs, and the missing migration mode", () => {
    const { findings } = check([kilo, ownDaemonSet("", ["--encapsulate=never", "--log-level=debug"])]);
    assert.deepEqual(
      findings.map(({ code }) => code),
      ["settings-differ", "migration-disabled"],
    );
    assert.match(findings[0]?.cause ?? "", /: mesh.encapsulate is "never", not "always"\.$/);
  });

  it("covers both DaemonSets of a cluster with and without kernel WireGuard", () => {
    const selective = kiloDaemonSet([], { nodeSelector: { wireguard: "true" } });
    assert.deepEqual(codes([selective, withSidecar]), ["warning wireguard-sidecar"]);
    assert.ok("nodeSelector" in check([selective]).values);
    assert.ok(!("nodeSelector" in check([selective, withSidecar]).values));
    assert.deepEqual(codes([withSidecar, agent, stopKilo]), ["error tunnel-disabled"]);
    assert.deepEqual(codes([kilo, kiloDaemonSet(["--port=1"], {}, "second")]), ["error settings-differ"]);
  });

  it("reports a key and a kubeconfig that do not carry over, and a controller that would undo the patch", () => {
    const volumes = [{ name: "state" }, { name: "kubeconfig", hostPath: { path: "/etc/kubernetes" } }];
    const { metadata, spec } = kiloDaemonSet([], { volumes });
    const labels = { "kustomize.toolkit.fluxcd.io/name": "kilo" };
    assert.deepEqual(codes([{ metadata: { ...metadata, labels }, spec }]), [
      "error key-elsewhere",
      "warning api-server-unknown",
      "warning kilo-managed",
    ]);
  });

  it("reports CNI settings that add-on mode does not support", () => {
    const beside = (cni: string) => [kiloDaemonSet([...ADD_ON, `--compatibility=${cni}`])];
    const flannel = (type: string) => ({ flannel: { "net-conf.json": `{"Backend": {"Type": "${type}"}}` } });
    assert.deepEqual(codes(beside("cilium"), { cilium: {} }), ["error cilium-ipam", "warning cilium-mtu"]);
    assert.deepEqual(codes(beside("cilium"), { cilium: { ipam: "kubernetes", mtu: "1420" } }), []);
    assert.deepEqual(codes(beside("flannel"), flannel("host-gw")), ["error flannel-backend"]);
    assert.deepEqual(codes(beside("flannel"), flannel("vxlan")), []);
  });

  it("reports stale nodes and duplicate addresses", () => {
    const mesh = meshOf({}, { lastSeen: NOW - 600 }, { internalIP: "10.0.0.1/24" });
    assert.deepEqual(codes([kilo], { mesh }).sort(), ["error duplicate-prefix", "warning node-stale"]);
  });

  it("refuses an endpoint that only Kilo's annotation still has", () => {
    const found = (endpoint: string, forced?: string) =>
      codes([kilo], { mesh: meshOf({ endpoint, annotations: { "force-endpoint": forced } }) });
    assert.deepEqual(found("203.0.113.1:9"), ["error endpoint-changes"]);
    assert.equal(found("gateway.example.com:51820")[0], "error endpoint-changes");
    assert.equal(found("203.0.113.1:9", "203.0.113.1")[0], "error endpoint-changes");
    assert.deepEqual(found("203.0.113.1:9", "203.0.113.1:9"), []);
  });

  it("does not take a gateway failover for a change that migrating causes", () => {
    const version = versionWithLevel("test");
    const migrated = [version, versionWithClaim(version, 1, "north"), version];
    const mesh = meshOf(...migrated.map((version) => ({ kilo: false, version })));
    assert.ok(!codes([kilo], { mesh }).includes("warning meaning-changes"));
  });

  it('predicts the leader change that `leader: "false"` causes', () => {
    const { findings } = check([kilo], { mesh: meshOf({}, { annotations: { leader: "false" } }) });
    const changes = findings.filter(({ code }) => code === "meaning-changes");
    assert.deepEqual(
      changes.map(({ object, cause }) => `${object}: ${cause.replace(/.* changes /, "")}`),
      [
        'Node n1: "is a leader" from false to true.',
        'Node n2: "asks to lead" from true to false, "is a leader" from true to false.',
      ],
    );
  });
});
