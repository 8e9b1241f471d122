/** The preflight check: what a migration would break, interrupt or change in meaning. */
import {
  AGENT_ANNOTATION,
  ANNOTATIONS,
  agentAnnotation,
  annotationsOf,
  lastSeenOf,
  type NodeFacts,
  type NodeObject,
  nodeFacts,
  type PlanInput,
  resolveMesh,
  runsKilomesh,
} from "../../mesh/index.ts";
import { type Finding, PROBLEM_FIXES } from "../../status/doctor/index.ts";
import { parseEndpoint } from "../../wireguard/index.ts";
import { type DaemonSet, fullName, hasWireGuardSidecar, type Installations } from "./objects.ts";
import { nested, translate, type Values } from "./values.ts";

export interface PreflightInput {
  readonly installations: Installations;
  readonly mesh: PlanInput;
  /** The data of the ConfigMaps `cilium-config` and `kube-flannel-cfg`, if they exist. */
  readonly cilium: Readonly<Record<string, string>> | undefined;
  readonly flannel: Readonly<Record<string, string>> | undefined;
}

/** An error stops `kgctl migrate nodes`. */
export interface PreflightFinding extends Pick<Finding<string>, "code" | "severity" | "cause" | "fix"> {
  /** Such as `Node a`. */
  readonly object: string;
}

export interface PreflightReport {
  /** Kilo's DaemonSets, as `NAMESPACE/NAME`. */
  readonly kilo: readonly string[];
  /** The chart values that match Kilo's configuration. */
  readonly values: object;
  /** Node names, by the agent that wrote the last check-in. */
  readonly nodes: { readonly kilo: readonly string[]; readonly kilomesh: readonly string[] };
  readonly findings: readonly PreflightFinding[];
}

export function preflight(input: PreflightInput): PreflightReport {
  const { kilo } = input.installations;
  const [first] = kilo;
  const values = first && translate(first).values;
  // Several DaemonSets divide the nodes among them, so Kilomesh needs none of their selectors.
  const nodeSelector = kilo.length === 1 ? first?.spec.template.spec.nodeSelector : undefined;
  const meshed = input.mesh.nodes.filter((node) => lastSeenOf(node) > 0);
  const names = (nodes: readonly NodeObject[]) => nodes.map(({ metadata }) => metadata.name);
  const findings = [
    ...kilo.flatMap((daemonSet) => [...kiloFindings(daemonSet, input.installations)]),
    ...installationFindings(input.installations),
    ...cniFindings(values?.["cni.compatibility"], input),
    ...meshFindings(input.mesh),
    ...endpointFindings(meshed, values?.["mesh.port"]),
  ];
  return {
    kilo: kilo.map(fullName),
    values: nested({ ...values, ...(nodeSelector && { nodeSelector }) }),
    nodes: {
      kilo: names(meshed.filter((node) => !runsKilomesh(node))),
      kilomesh: names(meshed.filter(runsKilomesh)),
    },
    findings: findings.toSorted((a, b) => Number(b.severity === "error") - Number(a.severity === "error")),
  };
}

/** Creates findings about one object. */
function about(object: string) {
  const create = (severity: Finding["severity"]) => (code: string, cause: string, fix: string) =>
    ({ code, severity, object, cause, fix }) satisfies PreflightFinding;
  return { error: create("error"), warning: create("warning") };
}

function* kiloFindings(daemonSet: DaemonSet, { agent, tunnel }: Installations): Generator<PreflightFinding> {
  const { error, warning } = about(`DaemonSet ${fullName(daemonSet)}`);
  const { untranslated, keyFolder, lacksApiServer } = translate(daemonSet);
  if (untranslated.length > 0)
    yield error(
      "flag-untranslated",
      `The chart values do not express ${untranslated.join(" ")}.`,
      "Set the values yourself, or use agent.extraArgs. Then pass --ignore flag-untranslated.",
    );
  if (keyFolder !== "/var/lib/kilo")
    yield error(
      "key-elsewhere",
      "Kilo's private key is not in /var/lib/kilo on the node, so Kilomesh would generate a new one.",
      "Copy each node's key to /var/lib/kilo/key. Then pass --ignore key-elsewhere.",
    );
  const hasApiServer = agent && Object.keys(translate(agent).values).some((path) => path.startsWith("api."));
  if (lacksApiServer && !hasApiServer)
    yield warning(
      "api-server-unknown",
      "Kilo reads the API server's address from a file on the node. Kilomesh would use the Service IP, which may depend on the mesh.",
      "Set the chart value api.server.",
    );
  if (hasWireGuardSidecar(daemonSet))
    yield agent !== undefined && tunnel === undefined
      ? error(
          "tunnel-disabled",
          "Nothing would replace Kilo's WireGuard sidecar.",
          "Set tunnel.enabled=true.",
        )
      : warning(
          "wireguard-sidecar",
          "The WireGuard device ends with Kilo's pod, so each node's tunnels are down for a few seconds.",
          "Migrate the leaders at a quiet time.",
        );
  const { labels, annotations, ownerReferences = [] } = daemonSet.metadata;
  const manager = Object.keys({ ...labels, ...annotations }).find((key) => MANAGERS.test(key));
  if (manager !== undefined || ownerReferences.length > 0)
    yield warning(
      "kilo-managed",
      `A controller manages the DaemonSet (${manager ?? "ownerReferences"}). If it undoes the migration's patch, all Kilo pods restart.`,
      "Suspend its reconciliation until Kilo is deleted, and do not let it prune the Peer CRD.",
    );
}

/** Labels and annotations of Argo CD, Flux, the add-on manager, and k3s's manifest directory. */
const MANAGERS =
  /^(argocd\.argoproj\.io|\w+\.toolkit\.fluxcd\.io|addonmanager\.kubernetes\.io|objectset\.rio\.cattle\.io)\//;

function* installationFindings({ kilo, agent, stopKilo }: Installations): Generator<PreflightFinding> {
  const [first, ...others] = kilo;
  if (first === undefined) return;
  for (const other of [...others, ...(agent === undefined ? [] : [agent])]) {
    const differences = differencesOf(translate(other).values, translate(first).values);
    if (differences.length > 0)
      yield about(`DaemonSet ${fullName(other)}`).error(
        "settings-differ",
        `It differs from ${fullName(first)}: ${differences.join("; ")}.`,
        other === agent
          ? "Upgrade the release with the values of `kgctl migrate check --output values`."
          : "One release has one set of values. Choose them, and pass --ignore settings-differ.",
      );
  }
  if (agent !== undefined && stopKilo === undefined)
    yield about(`DaemonSet ${fullName(agent)}`).error(
      "migration-disabled",
      "Kilomesh is installed for all nodes, and competes with Kilo for them.",
      "Upgrade the release with --set migration.enabled=true.",
    );
}

/** Compares the settings that affect traffic. */
function differencesOf(actual: Values, expected: Values): string[] {
  return Object.keys(expected).flatMap((path) => {
    const [found = "unset", wanted] = [actual[path], expected[path]].map((value) => JSON.stringify(value));
    return /^(mesh|cni|iptables)\./.test(path) && found !== wanted
      ? `${path} is ${found}, not ${wanted}`
      : [];
  });
}

function* cniFindings(compatibility: unknown, input: PreflightInput): Generator<PreflightFinding> {
  const backend = /"Type"\s*:\s*"([^"]*)"/i.exec(input.flannel?.["net-conf.json"] ?? "")?.[1] ?? "vxlan";
  if (compatibility === "flannel" && backend.toLowerCase() !== "vxlan")
    yield about("ConfigMap kube-flannel-cfg").error(
      "flannel-backend",
      `flannel uses the ${backend} backend.`,
      "Add-on mode needs the vxlan backend.",
    );
  if (compatibility !== "cilium" || input.cilium === undefined) return;
  const { error, warning } = about("ConfigMap cilium-config");
  const { ipam = "cluster-pool", mtu = "0" } = input.cilium;
  if (ipam !== "kubernetes")
    yield error(
      "cilium-ipam",
      `Cilium's IPAM mode is ${ipam}, so pod addresses need not be in their Node's podCIDR.`,
      "Add-on mode needs Cilium's value ipam.mode=kubernetes.",
    );
  if (mtu === "0")
    yield warning(
      "cilium-mtu",
      "Cilium detects its MTU, and does not see the WireGuard interface on followers.",
      "Set Cilium's value MTU to that of the WireGuard interface, usually 1420.",
    );
}

/** What a Node's annotations mean, in the respects in which Kilo and Kilomesh can differ. */
const MEANINGS: Readonly<Record<string, (facts: NodeFacts) => unknown>> = {
  "asks to lead": (facts) => facts.leader,
  "has an endpoint": (facts) => facts.endpoints.length > 0,
  "internal IP": (facts) => facts.hosts.map(({ text }) => text).join() || "none",
  "pod CIDRs": (facts) => facts.podCIDRs.map(({ text }) => text).join() || "none",
};

/** The mesh follows Kilo's rules until the last node is migrated, so this plans it before and after. */
function* meshFindings(mesh: PlanInput): Generator<PreflightFinding> {
  const before = resolveMesh(mesh);
  const after = resolveMesh({ ...mesh, nodes: mesh.nodes.map(asMigrated) });
  for (const { object, reason, message } of before.problems.filter(({ object }) => object.kind !== "Host")) {
    const { error, warning } = about(`${object.kind} ${object.name}`);
    // Another claimant may win once Kilo's rules no longer apply.
    const isDuplicate = reason === "duplicate-prefix" || reason === "duplicate-key";
    yield (isDuplicate ? error : warning)(reason, message, PROBLEM_FIXES[reason].fix);
  }
  const { topologyLabel } = mesh.options;
  for (const node of mesh.nodes) {
    const now = nodeFacts(node, { mode: before.facts.mode, topologyLabel }).facts;
    const later = nodeFacts(node, { mode: "kilomesh", topologyLabel }).facts;
    const leads = ({ topology }: typeof before) =>
      topology.segments.some(({ elected }) => elected.name === now.name);
    const changes = [
      ...Object.entries(MEANINGS).map(([what, read]) => [what, read(now), read(later)]),
      ["is a leader", leads(before), leads(after)],
    ].flatMap(([what, from, to]) => (from === to ? [] : `"${what}" from ${from} to ${to}`));
    if (changes.length > 0)
      yield about(`Node ${now.name}`).warning(
        "meaning-changes",
        `Migrating the last node changes ${changes.join(", ")}.`,
        "Correct the annotations first, unless you want that. A leader change interrupts its location briefly.",
      );
  }
}

/**
 * Kilo keeps the first endpoint that it announced and listens on its port, whereas Kilomesh discovers one. A
 * firewall may block the new endpoint, and the agent would still become ready.
 */
function* endpointFindings(nodes: readonly NodeObject[], port: unknown): Generator<PreflightFinding> {
  for (const node of nodes.filter((each) => !runsKilomesh(each))) {
    const { [ANNOTATIONS.endpoint]: text = "", [ANNOTATIONS.forceEndpoint]: forced = "" } =
      annotationsOf(node);
    const endpoint = parseEndpoint(text);
    if (endpoint === undefined || parseEndpoint(forced) !== undefined) continue;
    if (endpoint.kind === "name" || endpoint.port !== port)
      yield about(`Node ${node.metadata.name}`).error(
        "endpoint-changes",
        `Kilo announces ${text}, but Kilomesh will announce the host's address with port ${port}.`,
        `To keep the endpoint, copy it to the annotation ${ANNOTATIONS.forceEndpoint}. Otherwise pass --ignore endpoint-changes.`,
      );
  }
}

function asMigrated(node: NodeObject): NodeObject {
  const annotations = { ...annotationsOf(node), [AGENT_ANNOTATION]: agentAnnotation("0", lastSeenOf(node)) };
  return { ...node, metadata: { ...node.metadata, annotations } };
}
