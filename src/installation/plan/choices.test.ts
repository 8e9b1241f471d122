/** The objects follow the documentation and source of each distribution. None of them runs here. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { overlaps } from "../../ip/index.ts";
import { prefix } from "../../mesh/fixtures.test-kit.ts";
import { imageValues, propose } from "./choices.ts";
import { proposeAnnotations } from "./locations.ts";
import type { Survey, SurveyedNode } from "./survey.ts";

interface NodeSketch {
  readonly name?: string;
  readonly version?: string;
  readonly os?: string;
  readonly address?: string;
  readonly annotations?: Record<string, string>;
  readonly external?: string;
  readonly region?: string;
  readonly spec?: SurveyedNode["spec"];
  readonly ready?: boolean;
}

function node({
  name = "n",
  version = "v1.33.1",
  os = "Ubuntu 24.04.2 LTS",
  address = "10.0.0.5",
  ...more
}: NodeSketch = {}): SurveyedNode {
  return {
    metadata: { name, annotations: more.annotations ?? {}, labels: { region: more.region } },
    spec: more.spec ?? { podCIDR: "10.244.0.0/24" },
    status: {
      addresses: [
        { type: "InternalIP", address },
        { type: "ExternalIP", address: more.external ?? "" },
      ],
      conditions: [{ type: "Ready", status: more.ready ? "True" : "False" }],
      nodeInfo: { kubeletVersion: version, osImage: os, architecture: "amd64" },
    },
  };
}

function rancher(program: "k3s" | "rke2", args: string, more: NodeSketch = {}): SurveyedNode {
  const annotations = { [`${program}.io/node-args`]: JSON.stringify(args.split(" ")), ...more.annotations };
  return node({ ...more, version: `v1.31.9+${program}${program === "k3s" ? "1" : "r1"}`, annotations });
}

function daemonSet(name: string, ...args: string[]) {
  return { metadata: { name }, spec: { template: { spec: { containers: [{ name, args }] } } } };
}

const kubeProxy = (server: string) => ({
  "kube-proxy": {
    "kubeconfig.conf": `clusters:\n- cluster:\n    certificate-authority: /ca.crt\n    server: ${server}\n`,
  },
});

function proposal(sketch: Partial<Survey>, namespace = "kube-system", replacesCni = false) {
  const empty = { daemonSets: [], configMaps: {}, podRanges: [], serviceRanges: [], endpoints: [] };
  const survey = {
    uid: "5f1c9a3e-0000",
    nodes: [node()],
    server: "https://127.0.0.1:6443",
    ...empty,
    ...sketch,
  };
  const { choices, refusals, warnings } = propose(survey, namespace, replacesCni);
  const values: Record<string, unknown> = Object.assign({}, ...choices.map((choice) => choice.values));
  const policies = choices.find(({ title }) => title === "NetworkPolicies")?.text ?? "";
  return {
    distribution: choices[0]?.text,
    policies,
    values,
    refusal: refusals.join(),
    warning: warnings.join(),
  };
}

describe("the values for", () => {
  it("kubeadm follow kube-proxy's kubeconfig, and use VXLAN without check-ins", () => {
    const ClusterConfiguration =
      "kind: ClusterConfiguration\nnetworking:\n  podSubnet: 10.244.0.0/16\n  serviceSubnet: 10.96.0.0/12,fd00:96::/112\n";
    const configMaps = {
      ...kubeProxy("https://api.example:6443"),
      "kubeadm-config": { ClusterConfiguration },
    };
    const { distribution, values, refusal, warning } = proposal({ configMaps });
    const { "mesh.subnet": _, ...others } = values;
    assert.deepEqual([distribution, refusal, warning], ["kubeadm", "", ""]);
    assert.deepEqual(others, {
      "api.kubeconfig.configMap": "kube-proxy",
      "api.kubeconfig.key": "kubeconfig.conf",
      "mesh.serviceCIDRs": ["10.96.0.0/12", "fd00:96::/112"],
      "mesh.vxlan": true,
      "cni.bandwidth": true,
      "networkPolicy.enabled": false,
      "networkPolicy.ipFamilies": ["IPv4"],
      "agent.checkIns": false,
      "mesh.peerAccess": "mesh",
    });
    assert.equal(proposal({ configMaps }, "other").values["api.server"], "https://api.example:6443");
  });

  it("kubeadm with Cilium instead of kube-proxy take the address from cluster-info", () => {
    const configMaps = {
      "kubeadm-config": {},
      "cluster-info": { kubeconfig: "clusters:\n- cluster:\n    server: https://192.0.2.1:6443\n" },
      "cilium-config": { ipam: "kubernetes" },
    };
    const { values } = proposal({ configMaps, daemonSets: [daemonSet("cilium")] });
    assert.deepEqual(
      [values["api.server"], values["cni.compatibility"], values["mesh.vxlan"]],
      ["https://192.0.2.1:6443", "cilium", undefined],
    );
  });

  it("k3s use the loopback address that its flags give", () => {
    const serverOf = (server: string, agent: string, address = "10.0.0.6") => {
      const nodes = [
        rancher("k3s", `server --flannel-backend none${server}`),
        rancher("k3s", `agent${agent}`, { address }),
      ];
      return proposal({ nodes, endpoints: ["https://10.0.0.5:7443"] }).values["api.server"];
    };
    assert.equal(serverOf("", ""), "https://127.0.0.1:6444");
    assert.equal(serverOf(" --service-cidr fd00:43::/112,10.43.0.0/16", "", "fd00::6"), "https://[::1]:6444");
    assert.equal(serverOf(" --https-listen-port 7443", " --lb-server-port 7444"), "https://127.0.0.1:7444");
    assert.equal(
      serverOf(" --https-listen-port 7443", ""),
      "https://10.0.0.5:7443",
      "no port is on all nodes",
    );
  });

  it("k3s keep its built-in flannel, unless that is off and only its annotations remain", () => {
    const annotations = { "flannel.alpha.coreos.com/backend-type": "vxlan" };
    const withFlags = (args: string) => proposal({ nodes: [rancher("k3s", args, { annotations })] });
    const { distribution, values } = withFlags("server");
    assert.deepEqual(
      [distribution, values["cni.compatibility"], values["mesh.serviceCIDRs"]],
      ["k3s", "flannel", ["10.43.0.0/16"]],
    );
    assert.equal(withFlags("server --flannel-backend none").values["cni.compatibility"], undefined);
    assert.match(
      withFlags("server --flannel-backend wireguard-native").refusal,
      /wireguard-native.*--flannel-backend=none/,
    );
  });

  it("RKE2 use port 6443 of every node, and Canal is refused", () => {
    const nodes = [
      rancher("rke2", "server --cni none --service-cidr 100.73.0.0/16"),
      rancher("rke2", "agent"),
    ];
    const { distribution, values } = proposal({ nodes });
    assert.deepEqual(
      [distribution, values["api.server"], values["mesh.serviceCIDRs"]],
      ["RKE2", "https://127.0.0.1:6443", ["100.73.0.0/16"]],
    );
    assert.match(proposal({ nodes, daemonSets: [daemonSet("rke2-canal")] }).refusal, /is Canal.*cni: none/);
  });

  it("k0s follow kube-proxy's kubeconfig, and kube-router is refused unless it only enforces policies", () => {
    const k0s = {
      nodes: [node({ version: "v1.33.1+k0s" })],
      configMaps: kubeProxy("https://localhost:7443"),
    };
    const { distribution, values } = proposal(k0s);
    assert.deepEqual([distribution, values["api.kubeconfig.configMap"]], ["k0s", "kube-proxy"]);
    const refusalWith = (flag: string) =>
      proposal({ ...k0s, daemonSets: [daemonSet("kube-router", flag)] }).refusal;
    assert.match(refusalWith("--run-router=true"), /is kube-router.*provider: custom/);
    assert.equal(refusalWith("--run-router=false"), "");
  });

  it("Talos use KubePrism and the kernel's WireGuard, alone or beside its flannel", () => {
    const nodes = [node({ os: "Talos (v1.10.3)" })];
    const { distribution, values } = proposal({ nodes });
    assert.deepEqual(
      [distribution, values["api.server"], values["tunnel.enabled"], values["nodeGuard.kubelets"]],
      ["Talos", "https://localhost:7445", false, false],
    );
    assert.equal(
      proposal({ nodes, daemonSets: [daemonSet("kube-flannel")] }).values["cni.compatibility"],
      "flannel",
    );
  });

  it("another distribution use the user's address, unless that is a loopback or a proxy", () => {
    const serverFor = (server: string) =>
      proposal({ server, endpoints: ["https://10.0.0.5:6443"] }).values["api.server"];
    assert.equal(serverFor("https://api.example:6443"), "https://api.example:6443");
    for (const server of ["https://localhost:6443", "https://rancher.example/k8s/clusters/c-1"])
      assert.equal(serverFor(server), "https://10.0.0.5:6443");
  });
});

describe("the policy controller", () => {
  const OFFER = /^not enforced; .* --set networkPolicy\.enabled=true/;

  it("is offered only where nothing else enforces policies", () => {
    const onK3s = (flags: string) =>
      proposal({ nodes: [rancher("k3s", `server --flannel-backend none${flags}`)] }).policies;
    assert.match(proposal({}).policies, OFFER);
    assert.match(proposal({ daemonSets: [daemonSet("kube-flannel-ds")] }).policies, OFFER);
    assert.match(onK3s(" --disable-network-policy"), OFFER);
    assert.equal(onK3s(""), "enforced by k3s");
    assert.equal(proposal({ daemonSets: [daemonSet("cilium")] }).policies, "enforced by Cilium");
  });

  it("is limited to the family in which all Nodes have an address", () => {
    const serviceRanges = [prefix("10.96.0.0/12"), prefix("fd00:96::/112")];
    const both = node({ external: "2001:db8::1" });
    const { policies, values } = proposal({ serviceRanges, nodes: [both, node()] });
    assert.match(policies, /IPv4 only/);
    assert.deepEqual(values["networkPolicy.ipFamilies"], ["IPv4"]);
    assert.equal(proposal({ serviceRanges, nodes: [both] }).values["networkPolicy.ipFamilies"], undefined);
  });
});

describe("a cluster", () => {
  it("is refused without pod CIDRs, or with a Cilium that allocates its own", () => {
    assert.match(proposal({ nodes: [node({ name: "bare", spec: {} })] }).refusal, /no pod CIDR: bare\./);
    assert.match(proposal({ daemonSets: [daemonSet("cilium")] }).refusal, /ipam\.mode=kubernetes/);
    assert.match(proposal({ nodes: [] }).refusal, /no Linux nodes/);
  });

  it("is refused if a node is Ready without a known CNI, and tolerates a broken annotation", () => {
    const nodes = [node({ ready: true, version: "v1.31.9+k3s1", annotations: { "k3s.io/node-args": "{" } })];
    assert.match(
      proposal({ nodes }).refusal,
      /Ready, so they have the file of some other CNI: n\..*--replace-cni/,
    );
    const replacing = proposal({ nodes }, "kube-system", true);
    assert.equal(replacing.refusal, "");
    assert.match(replacing.warning, /some other CNI: n\..*recreate their pods/);
  });

  it("is refused while a Node has the key of a Kilo that was deleted", () => {
    const nodes = [node(), node({ name: "old", annotations: { "kilo.squat.ai/key": "key" } })];
    assert.match(proposal({ nodes }).refusal, /Kilo's DaemonSet is gone: old\./);
  });

  it("gets a tunnel subnet of its own, clear of its nodes, pods and Services", () => {
    const subnetOf = (uid: string, more: Partial<Survey> = {}) =>
      prefix(String(proposal({ uid, ...more }).values["mesh.subnet"]));
    const uids = Array.from({ length: 50 }, (_, i) => (i * 0x1234567 + 0x10000000).toString(16));
    assert.equal(new Set(uids.map((uid) => subnetOf(uid).text)).size, uids.length);
    const used = {
      podRanges: [prefix("10.48.0.0/12")],
      serviceRanges: [prefix("10.64.0.0/12")],
      nodes: [node({ address: "10.80.3.4" })],
    };
    for (const uid of uids)
      for (const taken of ["10.48.0.0/12", "10.64.0.0/12", "10.80.0.0/16", "10.88.0.0/13"])
        assert.ok(!overlaps(subnetOf(uid, used), prefix(taken)), uid);
  });
});

describe("proposed locations", () => {
  const locationsOf = (...nodes: NodeSketch[]) =>
    Object.fromEntries(
      proposeAnnotations(nodes.map(node), "region").map(({ key, value, nodes }) => [
        key.endsWith("leader") ? "leaders" : value,
        nodes,
      ]),
    );

  it("are none for one private network, so that new nodes need no label", () => {
    assert.deepEqual(locationsOf({ name: "a", address: "10.0.1.5" }, { name: "b", address: "10.0.2.5" }), {});
  });

  it("leave out a node whose cloud controller has yet to set its region", () => {
    const spec = { taints: [{ key: "node.cloudprovider.kubernetes.io/uninitialized" }] };
    assert.deepEqual(locationsOf({ name: "a", region: "a" }, { name: "new", address: "10.9.0.1", spec }), {});
  });

  it("come with leaders where only some nodes of a location have a public address", () => {
    const locations = locationsOf(
      { name: "worker", region: "a" },
      { name: "public", region: "a", external: "203.0.113.1" },
      { name: "alone", region: "b", external: "203.0.113.2" },
    );
    assert.deepEqual(locations, { leaders: ["public"] });
  });

  it("separate networks, clouds, public addresses and VPN addresses, and join a labelled neighbour", () => {
    const locations = locationsOf(
      { name: "labelled", address: "10.1.0.5", region: "north" },
      { name: "neighbour", address: "10.1.7.5" },
      { name: "cloud", address: "10.1.0.6", spec: { providerID: "hcloud://1" } },
      { name: "home", address: "192.168.1.5", spec: { providerID: "k3s://home" } },
      { name: "public", address: "203.0.113.5" },
      { name: "vpn", address: "100.101.0.1" },
    );
    assert.deepEqual(locations, {
      north: ["neighbour"],
      "hcloud-10-1": ["cloud"],
      "net-192-168-1": ["home"],
      public: ["public"],
      vpn: ["vpn"],
    });
  });
});

it("an image reference is split so that the chart puts it together again", () => {
  const digest = `sha256:${"ab".repeat(32)}`;
  for (const image of ["kg:1", "registry.example:5000/a/kg:0.1.0", `a/kg@${digest}`, `a/kg:1@${digest}`])
    assert.equal(Object.values(imageValues(image) ?? {}).join(":"), image);
  for (const image of ["", "kg", "registry.example:5000/kg", "kg:1,other=2"])
    assert.equal(imageValues(image), undefined);
});
