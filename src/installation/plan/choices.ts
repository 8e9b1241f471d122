/** Chooses the chart values of a first installation. */
import { makeAddress, makePrefix, overlaps, type Prefix, parsePrefix } from "../../ip/index.ts";
import { ANNOTATIONS, meshMode, type NodeObject } from "../../mesh/index.ts";
import { listOf, policyEnforcers } from "../../status/doctor/index.ts";
import {
  apiAddressOf,
  type Distribution,
  distributionOf,
  serverFlag,
  serviceRangesOf,
} from "./distribution.ts";
import { type PodNetwork, podNetworkOf } from "./pod-network.ts";
import { addressesOf, awaitsCloud, namesOf, type Survey } from "./survey.ts";

export interface Choice {
  readonly title: string;
  readonly text: string;
  /** Keyed by path, such as `mesh.subnet`. */
  readonly values?: Readonly<Record<string, unknown>> | undefined;
}

export interface Proposal {
  readonly choices: readonly Choice[];
  readonly warnings: readonly string[];
  /** Why Kilomesh cannot be installed. */
  readonly refusals: readonly string[];
}

/**
 * @param namespace that of the release
 * @param replacesCni whether nodes may be Ready without a known pod network
 */
export function propose(survey: Survey, namespace: string, replacesCni = false): Proposal {
  const distribution = distributionOf(survey);
  const network = podNetworkOf(survey, distribution);
  const services = serviceRangesOf(survey);
  const serviceCIDRs = services.map(({ text }) => text);
  const unknownCni = network === undefined ? unknownCniText(survey) : undefined;
  const subnet = tunnelSubnet(survey, services)?.text;
  return {
    choices: [
      {
        title: "Distribution",
        text: distribution,
        // Its kernel has WireGuard, and it applies machine.nodeAnnotations with the kubelet's credentials.
        values: distribution === "Talos" ? { "tunnel.enabled": false, "nodeGuard.kubelets": false } : {},
      },
      ...networkChoices(survey, network),
      policyChoice(survey, services),
      apiChoice(survey, distribution, namespace),
      {
        title: "Service range",
        text: serviceCIDRs.join(", ") || "not found",
        values: { "mesh.serviceCIDRs": serviceCIDRs },
      },
      subnet === undefined
        ? { title: "Tunnel subnet", text: "the one that you give, because none is known to be free" }
        : { title: "Tunnel subnet", text: subnet, values: { "mesh.subnet": subnet } },
      {
        title: "Peers may reach",
        text: "the mesh only, unless they have an access list",
        values: { "mesh.peerAccess": "mesh" },
      },
      {
        title: "Check-ins",
        text: "off; agents rely on the kubelets' heartbeats",
        values: { "agent.checkIns": false },
      },
    ],
    warnings: [
      ...(unknownCni && replacesCni ? [`${unknownCni}, and recreate their pods.`] : []),
      ...warningsOf(survey, distribution),
    ],
    refusals: [
      ...refusalsOf(survey, network),
      ...(unknownCni && !replacesCni ? [`${unknownCni}, or add --replace-cni`] : []),
    ],
  };
}

function networkChoices({ nodes }: Survey, network: PodNetwork | undefined): Choice[] {
  if (network?.compatibility === undefined) {
    return [
      { title: "Pod network", text: "Kilomesh", values: { "cni.bandwidth": true } },
      // The API does not tell a LAN from a cloud that has no cloud controller.
      {
        title: "Encapsulation",
        text: "VXLAN inside a location, which works in every cloud",
        values: { "mesh.vxlan": true },
      },
    ];
  }
  const { name, compatibility } = network;
  const choice = {
    title: "Pod network",
    text: `${name}, with Kilomesh between locations`,
    values: { "cni.compatibility": compatibility },
  };
  const dropsIpip =
    compatibility === "cilium" && nodes.some(({ spec }) => spec?.providerID?.startsWith("azure:"));
  const text = "cross, because Azure drops the IPIP that followers would use";
  return dropsIpip
    ? [choice, { title: "Granularity", text, values: { "mesh.granularity": "cross" } }]
    : [choice];
}

/** The controller is only offered, because it is another project's image, and existing policies would start to apply. */
function policyChoice(survey: Survey, services: readonly Prefix[]): Choice {
  const title = "NetworkPolicies";
  const enforcers = policyEnforcers(survey).map(({ name }) => name);
  if (enforcers.length > 0) return { title, text: `enforced by ${listOf(enforcers)}` };
  const text = "not enforced; to run kube-router for that, add --set networkPolicy.enabled=true";
  // kube-router does not start on a Node without an address of each family that it serves.
  const families = new Set(services.map(({ family }) => family));
  const served = [...families].filter((family) =>
    survey.nodes.every((node) =>
      [...addressesOf(node, "InternalIP"), ...addressesOf(node, "ExternalIP")].some(
        (address) => address.family === family,
      ),
    ),
  );
  const values = { "networkPolicy.enabled": false };
  if (families.size < 2 || served.length !== 1) return { title, text, values };
  return {
    title,
    text: `${text} (IPv${served[0]} only, because some Nodes have no other address)`,
    values: { ...values, "networkPolicy.ipFamilies": [`IPv${served[0]}`] },
  };
}

function apiChoice(survey: Survey, distribution: Distribution, namespace: string): Choice {
  const title = "API server";
  const address = apiAddressOf(survey, distribution);
  if (address === undefined)
    return { title, text: "its Service IP, which may depend on the mesh; better set api.server" };
  const { server, source, kubeconfig } = address;
  // A pod can mount only the ConfigMaps of its own namespace.
  const values =
    kubeconfig && namespace === "kube-system"
      ? { "api.kubeconfig.configMap": kubeconfig.configMap, "api.kubeconfig.key": kubeconfig.key }
      : { "api.server": server };
  return { title, text: `${server} (${source})`, values };
}

/** From 10.48.0.0 to 10.87.255.255, between the default ranges of k3s and Weave Net, and those of Podman and kubeadm. */
const TUNNEL_POOL = { start: 0x0a300000, size: 40 * 2 ** 16 };

/**
 * The cluster's UID selects the subnet, so clusters are unlikely to share one, and a repeated run gets the same. Nodes
 * do not state their networks, so this keeps clear of the /16 around each address.
 */
function tunnelSubnet(survey: Survey, services: readonly Prefix[]): Prefix | undefined {
  const { uid, nodes, podRanges } = survey;
  const length = nodes.length > 500 ? 18 : 21;
  const size = 2 ** (32 - length);
  const used = [
    ...podRanges,
    ...(serverFlag(survey, "--cluster-cidr") ?? [])
      .flatMap((text) => text.split(","))
      .flatMap((text) => parsePrefix(text) ?? []),
    ...services,
    ...nodes
      .flatMap(({ spec }) => parsePrefix(spec?.podCIDR ?? "")?.base ?? [])
      .map((base) => makePrefix(base, 16)),
    ...nodes.flatMap((node) => addressesOf(node, "InternalIP")).map((address) => makePrefix(address, 16)),
  ];
  const count = TUNNEL_POOL.size / size;
  const first = Number.parseInt(uid.slice(0, 8), 16) || 0;
  for (let step = 0; step < count; step++) {
    const subnet = makePrefix(makeAddress(4, TUNNEL_POOL.start + ((first + step) % count) * size), length);
    if (!used.some((prefix) => overlaps(prefix, subnet))) return subnet;
  }
  return undefined;
}

function refusalsOf({ nodes }: Survey, network: PodNetwork | undefined): string[] {
  if (nodes.length === 0) return ["the cluster has no Linux nodes"];
  if (network?.refusal !== undefined) return [network.refusal];
  // Such a Node keeps the whole mesh compatible with Kilo, which rules out VXLAN.
  const ofKilo = namesOf(nodes.filter((node) => meshMode([node as NodeObject]) === "kilo"));
  if (ofKilo.length > 0)
    return [
      `these nodes have Kilo's annotations, but Kilo's DaemonSet is gone: ${listOf(ofKilo)}. Restore it to migrate, or run \`kubectl annotate nodes --all ${ANNOTATIONS.key}-\``,
    ];
  const withoutPods = namesOf(nodes.filter(({ spec }) => !spec?.podCIDR));
  if (withoutPods.length === 0) return [];
  return [
    `these nodes have no pod CIDR: ${listOf(withoutPods)}. Start kube-controller-manager with --allocate-node-cidrs and --cluster-cidr, as \`kubeadm init --pod-network-cidr\` does`,
  ];
}

/** A kubelet is Ready only if its node has the file of some CNI. */
function unknownCniText({ nodes }: Survey): string | undefined {
  const ready = nodes.filter(({ status }) =>
    status?.conditions?.some((each) => each.type === "Ready" && each.status === "True"),
  );
  if (ready.length === 0) return undefined;
  return `these nodes are Ready, so they have the file of some other CNI: ${listOf(namesOf(ready))}. Remove it from /etc/cni/net.d`;
}

function warningsOf({ nodes }: Survey, distribution: Distribution): string[] {
  const foreign = nodes.filter(
    ({ status }) => !/^(amd64|arm64)$/.test(status?.nodeInfo?.architecture ?? "amd64"),
  );
  return [
    nodes.some(awaitsCloud) &&
      `no location is proposed for nodes that wait for their cloud controller: ${listOf(namesOf(nodes.filter(awaitsCloud)))}.`,
    foreign.length > 0 &&
      `the image exists only for amd64 and arm64, so no agent can run on ${listOf(namesOf(foreign))}.`,
    distribution === "k3s" &&
      "k3s's uninstall script does not remove the mesh, so run `kgctl uninstall` before it.",
  ].filter((warning) => warning !== false);
}

/** Undefined if the text is no image reference with a tag or a digest. */
export function imageValues(reference: string): Record<string, string> | undefined {
  const [, repository, tag] =
    /^([\w.:/-]+?):([\w.-]+(?:@sha256:[0-9a-f]{64})?)$/.exec(reference) ??
    /^([\w.:/-]+@sha256):([0-9a-f]{64})$/.exec(reference) ??
    [];
  return repository && tag ? { "image.repository": repository, "image.tag": tag } : undefined;
}

/** @param path such as `mesh.subnet` */
export function valueAt(values: unknown, path: string): unknown {
  return path
    .split(".")
    .reduce((parent, key) => (parent as Record<string, unknown> | undefined)?.[key], values);
}
