// The test suites, in the order in which they start: long ones first, so that short ones fill the gaps.
//
//   paths       test files, or folders of them; `leaveOut` names exceptions
//   command     a shell command to run instead of test files
//   full        part of `make test-full` only
//   split       one process per file, for tests that mostly wait; those in `alone` run exclusively
//   variants    files of a split suite that only `make test-full` runs, without ".test.ts". Each feature
//               keeps a test of its main path outside this list
//   weight      how many of the runner's slots a process takes (default 1)
//   lock        processes with the same lock run one at a time, because they share a folder in .build
//   needs       shell commands that provide programs; each runs once, before the suite
//   env         variables for the tests; `defaults` are those that the caller may override
//   ownNetwork  each process gets its own network namespace, besides its PID and mount namespaces
//   hide        with ownNetwork, a folder that is replaced by an empty tmpfs
//   guest       run on Debian's kernel in an emulated machine (scripts/guest)
//   minutes     the time limit of each process
import { spawnSync } from "node:child_process";
import { homedir } from "node:os";

const CACHE = process.env.XDG_CACHE_HOME || `${homedir()}/.cache`;

/** The runner puts the kubectl that this prints on the PATH of the suites that need it. */
export const KUBECTL = "scripts/kubectl.sh";
export const BUILD = "node scripts/build.mjs";
const HELM = "scripts/helm.sh";
const WIREGUARD_GO = "scripts/wireguard-go.sh";
const NFT = "scripts/nft.sh bookworm && scripts/nft.sh trixie";
const GUEST = "scripts/install.sh guest && scripts/guest/image.sh";
/** The image build would install Go itself, but could then collide with another apt process. */
const GO = "scripts/install.sh go";
const BROWSER = "scripts/install.sh browser";
const API_SERVER = "scripts/kubernetes.sh";
const NODES = "scripts/kubernetes.sh nodes";
const LAST_RELEASE = "scripts/last-release.sh";
const LAST_IMAGE = `${LAST_RELEASE} image`;
const FIRST_RELEASE = `KILOMESH_RELEASE=36eba79 ${LAST_RELEASE}`;

const SANDBOX = { ownNetwork: true, hide: "/run/wireguard" };

const IN_GUEST = {
  ...SANDBOX,
  guest: true,
  lock: "guest",
  weight: 3,
  minutes: 60,
  needs: [BUILD, GUEST],
  env: { KILOMESH_DEVICES: "kernel" },
  defaults: { KILOMESH_LAB_PATIENCE: "6" },
};

const LAB = { split: true, needs: [BUILD, KUBECTL, WIREGUARD_GO] };
const LAB_WITH_RELEASES = { ...LAB, needs: [...LAB.needs, LAST_RELEASE, FIRST_RELEASE] };

/** This test has a limit of 3 s for agents, kgctl and a browser together. */
const MAP_FAILOVER = "test/e2e/dashboard/failover.test.ts";

/** Suites of their own, because `cluster` checks that its tests use every permission of the charts they install. */
const MESHMESH_PODS = "test/e2e/cluster/meshmesh.test.ts";
const MIGRATION = "test/e2e/cluster/migration.test.ts";
const CHECK_INS = "test/e2e/cluster/check-ins.test.ts";
const CONNECTIVITY = "test/e2e/cluster/connectivity.test.ts";

const CILIUM_ADD_ON = "test/e2e/cilium/add-on/beside-cilium.test.ts";
const CILIUM = [BUILD, KUBECTL, HELM, API_SERVER, GO, "scripts/install.sh cilium", "scripts/cilium.sh 1.20"];

const COMPATIBILITY = {
  paths: ["test/e2e/release/compatibility"],
  split: true,
  weight: 2,
  needs: [BUILD, HELM, API_SERVER, LAST_RELEASE],
};

export const SUITES = {
  lint: { command: "make --no-print-directory lint", weight: 2 },
  unit: {
    paths: [
      "src",
      "test/repo/checks",
      "test/property/failover",
      "test/property/faults",
      "test/property/fuzz",
      "test/property/networks",
    ],
    weight: 2,
  },
  e2e: {
    paths: ["test/e2e/cluster/mesh.test.ts"],
    needs: [BUILD, KUBECTL, HELM, GO, NODES, LAST_IMAGE],
    weight: 2,
    lock: "cluster",
  },
  "fault-table": { ...LAB, paths: ["test/e2e/mesh/fault-table"], variants: ["identity", "objects", "peers"] },
  lab: {
    ...LAB,
    paths: ["test/e2e/mesh/lab"],
    variants: [
      "bad-objects",
      "clock",
      "demo-suggestions",
      "internal-ips",
      "leftovers",
      "loss-meter",
      "one-address",
      "other-agents",
      "run-variants",
      "slow-agents",
      "tunnel",
    ],
  },
  networks: {
    ...LAB,
    paths: ["test/e2e/mesh/networks"],
    variants: ["address-discovery", "joined-dual-stack", "peers-dual-stack", "seeded", "unnamed-context"],
  },
  failover: { ...LAB, paths: ["test/e2e/mesh/failover"], variants: ["gateway-hosts", "networks"] },
  access: { ...LAB_WITH_RELEASES, paths: ["test/e2e/access"], variants: ["joined-cluster", "rollback"] },
  kgctl: { ...LAB, paths: ["test/e2e/kgctl"] },
  dashboard: {
    paths: ["test/e2e/dashboard"],
    alone: [MAP_FAILOVER],
    split: true,
    weight: 2,
    needs: [BUILD, BROWSER],
  },
  meshmesh: {
    paths: ["test/e2e/meshmesh"],
    split: true,
    weight: 2,
    needs: [BUILD, KUBECTL, HELM, API_SERVER],
  },
  "kernel-smoke": { ...(hasKernelWireguard() ? LAB : IN_GUEST), paths: ["test/e2e/platform/kernel-smoke"] },
  kubernetes: {
    ...onApiServer({}),
    variants: ["clustermesh-adoption", "compaction", "differences", "restarts", "watch-list"],
  },
  compatibility: {
    ...COMPATIBILITY,
    leaveOut: ["test/e2e/release/compatibility/36eba79"],
    variants: ["lab-run"],
  },
  package: {
    paths: ["test/e2e/release/package"],
    split: true,
    variants: ["git"],
    weight: 2,
    needs: [KUBECTL],
  },
  clustermesh: {
    ...LAB,
    paths: ["test/integration/clustermesh"],
    variants: ["demo", "rebuilt", "services/faults", "wrong-kubeconfig"],
  },
  // Go never uses a proxy for loopback addresses, so these tests add others in their own namespace.
  kubeconfig: { paths: ["test/integration/kube/kubeconfig"], needs: [BUILD, KUBECTL], ownNetwork: true },
  "meshmesh-parts": {
    paths: ["test/integration/meshmesh"],
    split: true,
    needs: [BUILD, KUBECTL, HELM, API_SERVER],
  },
  memberlist: { paths: ["test/integration/memberlist"], needs: [GO, "scripts/memberlist.sh"] },
  contract: { paths: ["test/integration/kube/contract"] },
  "linux-device": {
    ...SANDBOX,
    paths: ["test/integration/linux/device"],
    needs: [BUILD, NFT, WIREGUARD_GO],
    split: true,
  },
  linux: { paths: ["test/integration/linux/host"], needs: [BUILD], ownNetwork: true },
  apiserver: { paths: ["test/integration/lab/apiserver"], needs: [HELM] },
  docs: { paths: ["test/repo/docs"], needs: [BUILD, KUBECTL, HELM] },
  charts: { paths: ["test/repo/charts"], needs: [HELM, "scripts/promtool.sh"] },
  runner: { paths: ["test/integration/runner"] },
  oracle: { paths: ["test/property/oracle"] },
  workflows: {
    command: '"$(scripts/tool.sh actionlint)" .github/workflows/*',
    needs: ["scripts/tool.sh actionlint"],
  },

  "fault-table-long": { ...LAB, full: true, paths: ["test/e2e/mesh/fault-table-long"] },
  "networks-long": { ...LAB_WITH_RELEASES, full: true, minutes: 120, paths: ["test/e2e/mesh/networks-long"] },
  "failover-long": { ...LAB_WITH_RELEASES, full: true, paths: ["test/e2e/mesh/failover-long"] },
  "overlapping-faults": {
    ...LAB,
    full: true,
    weight: 3,
    minutes: 120,
    paths: ["test/e2e/mesh/overlapping-faults"],
  },
  "compatibility-36eba79": {
    ...COMPATIBILITY,
    full: true,
    leaveOut: ["test/e2e/release/compatibility/6704dade"],
    needs: [BUILD, HELM, API_SERVER, FIRST_RELEASE, NFT],
    // That release cannot write rules with every nft, so it gets the version that its image had.
    env: { KILOMESH_RELEASE: "36eba79", PATH: `${CACHE}/kilomesh/nft/bookworm:${process.env.PATH}` },
  },
  "tunnel-36eba79": withDebianWireguardGo("bookworm"),
  "tunnel-6704dade": withDebianWireguardGo("trixie"),
  "kgctl-long": { ...LAB, full: true, paths: ["test/e2e/kgctl-long"] },
  "dashboard-scale": { full: true, paths: ["test/e2e/dashboard-scale"], weight: 3, needs: [BUILD, BROWSER] },
  "meshmesh-long": {
    full: true,
    paths: ["test/e2e/meshmesh-long"],
    split: true,
    weight: 2,
    needs: [BUILD, KUBECTL, HELM, API_SERVER, GO, "scripts/cilium-charts.sh"],
  },
  cilium: {
    full: true,
    paths: ["test/e2e/cilium"],
    leaveOut: [CILIUM_ADD_ON],
    weight: 3,
    minutes: 30,
    needs: [
      BUILD,
      KUBECTL,
      HELM,
      API_SERVER,
      GO,
      "scripts/install.sh cilium",
      "scripts/cilium.sh 1.19 && scripts/cilium.sh 1.20",
    ],
  },
  flannel: {
    ...LAB,
    full: true,
    paths: ["test/e2e/flannel"],
    weight: 2,
    needs: [BUILD, GO, "scripts/flannel.sh"],
  },
  "cilium-add-on": { full: true, paths: [CILIUM_ADD_ON], weight: 3, minutes: 30, needs: CILIUM },
  examples: { ...LAB, full: true, paths: ["test/integration/lab/examples"] },
  cluster: {
    full: true,
    paths: ["test/e2e/cluster"],
    leaveOut: [MESHMESH_PODS, MIGRATION, CHECK_INS, CONNECTIVITY],
    // The hub in two-clusters.test.ts runs the default version on the old etcd.
    needs: [
      BUILD,
      KUBECTL,
      HELM,
      GO,
      `${FIRST_RELEASE} image`,
      `KILOMESH_KUBERNETES=1.37 ${NODES}`,
      `KILOMESH_KUBERNETES= KILOMESH_ETCD=3.4 ${NODES}`,
    ],
    env: { KILOMESH_KUBERNETES: "1.37", KILOMESH_RELEASE: "36eba79" },
    weight: 2,
    lock: "cluster",
  },
  "meshmesh-pods": onRealCluster(MESHMESH_PODS),
  "check-ins": onRealCluster(CHECK_INS),
  connectivity: onRealCluster(CONNECTIVITY),
  install: onRealCluster("test/e2e/install", "scripts/mcs.sh"),
  migration: onRealCluster(MIGRATION),
  "kubernetes-network": {
    ...onRealCluster("test/e2e/kubernetes-network", "scripts/mcs.sh", "scripts/network-tests.sh"),
    weight: 3,
    minutes: 90,
  },
  "network-policies": {
    ...onRealCluster("test/e2e/network-policies", "scripts/kube-router.sh", "scripts/network-tests.sh"),
    weight: 3,
    minutes: 75,
  },
  services: withCoreDns("test/e2e/services/cluster"),
  "services-conformance": withCoreDns("test/e2e/services/conformance"),
  "services-api": {
    full: true,
    paths: ["test/e2e/services/api"],
    split: true,
    weight: 2,
    needs: [BUILD, KUBECTL, HELM, API_SERVER, LAST_RELEASE, FIRST_RELEASE],
  },
  "lab-real": {
    full: true,
    paths: ["test/e2e/mesh/lab"],
    split: true,
    weight: 2,
    needs: [BUILD, KUBECTL, API_SERVER],
    env: { LAB_API: "real" },
  },
  "kubernetes-1.29": {
    ...onApiServer({ KILOMESH_KUBERNETES: "1.29" }),
    full: true,
    // 1.29 has no admission policies, and the embedded API server imitates newer versions.
    leaveOut: [
      "test/integration/kube/real/clustermesh-guard.test.ts",
      "test/integration/kube/real/clustermesh-services.test.ts",
      "test/integration/kube/real/differences.test.ts",
    ],
  },
  "kubernetes-1.37": { ...onApiServer({ KILOMESH_KUBERNETES: "1.37" }), full: true },
  "etcd-3.4": {
    ...onApiServer({ KILOMESH_ETCD: "3.4" }),
    full: true,
    paths: ["test/integration/kube/real/contract.test.ts", "test/integration/kube/real/watch-list.test.ts"],
  },
  faults: { ...LAB, full: true, paths: ["test/integration/lab/faults"] },
  fuzz: {
    full: true,
    paths: ["test/property/failover", "test/property/fuzz"],
    weight: 2,
    // Another seed than in `unit`, whose cases would otherwise be repeated.
    defaults: { FUZZ: "30", FUZZ_SEED: "1751933593", FAILOVER_SEEDS: "10" },
  },
  demos: {
    full: true,
    command:
      "bin/lab demo --failover --once && bin/lab demo --clusters --once --api=real && bin/lab demo --meshmesh --once",
    needs: [BUILD, API_SERVER],
    weight: 3,
    defaults: { KILOMESH_LAB_PATIENCE: "3" },
  },
  image: {
    full: true,
    paths: ["test/e2e/platform/image"],
    needs: [BUILD, GO, "scripts/install.sh image"],
    weight: 2,
  },
  release: {
    full: true,
    paths: ["test/e2e/release/publish"],
    needs: [GO, HELM, "scripts/install.sh image"],
    weight: 2,
  },
  guest: { full: true, paths: ["test/integration/lab/guest"], needs: [GUEST], weight: 2, lock: "guest" },
  "cluster-v2": {
    full: true,
    paths: ["test/e2e/platform/cluster-v2"],
    needs: [GUEST, GO, NODES],
    weight: 3,
    lock: "guest",
  },
  "kernel-drivers": {
    ...IN_GUEST,
    full: true,
    paths: ["test/integration/linux/host", "test/integration/linux/device"],
    // These do not depend on the kind of WireGuard device, and emulation is slow.
    leaveOut: [
      "endpoints",
      "firewall",
      "foreign-firewalls",
      "hung",
      "iptables",
      "nft-versions",
      "packets",
      "start",
      "stay-clean",
    ].map((name) => `test/integration/linux/device/${name}.test.ts`),
  },
  // Five hosts in one emulated machine are slow, so nothing else runs at the same time.
  kernel: { ...IN_GUEST, full: true, paths: ["test/e2e/platform/kernel"], weight: Infinity },
};

/** @param env selects versions, as scripts/kubernetes.sh describes */
function onApiServer(env) {
  const provide = [...Object.entries(env).map((variable) => variable.join("=")), API_SERVER].join(" ");
  return { paths: ["test/integration/kube/real"], split: true, needs: [BUILD, KUBECTL, HELM, provide], env };
}

/** A tunnel pod keeps its image during an upgrade, and the released images have Debian's wireguard-go. */
function withDebianWireguardGo(release) {
  return {
    ...LAB,
    full: true,
    paths: ["test/e2e/mesh/networks/mtu.test.ts", "test/e2e/mesh/networks/path-mtu.test.ts"],
    needs: [BUILD, `scripts/wireguard-go.sh ${release}`],
    env: { KILOMESH_WIREGUARD_GO: `${CACHE}/kilomesh/wireguard-go/${release}` },
  };
}

function onRealCluster(path, ...moreNeeds) {
  const needs = [BUILD, KUBECTL, HELM, GO, NODES, LAST_IMAGE, ...moreNeeds];
  return { full: true, paths: [path], needs, weight: 2, lock: "cluster" };
}

function withCoreDns(path) {
  return onRealCluster(path, "scripts/mcs.sh");
}

function hasKernelWireguard() {
  return spawnSync("unshare", ["--net", "ip", "link", "add", "probe", "type", "wireguard"]).status === 0;
}
