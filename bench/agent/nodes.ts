/** Node objects of realistic size. The agent uses only a tenth of their content. */
import type { JsonMap } from "../../src/lab/control-plane/fake/index.ts";
import { publicKeyOf } from "../../src/linux/index.ts";
import { type Granularity, kubeletTagOf } from "../../src/mesh/index.ts";
import { SecretKey } from "../../src/wireguard/index.ts";

export const NODES_PER_LOCATION = 5;

/** The node whose agent is measured. */
export const OWN_NODE = "p0-0";

/** The kubelet's default `nodeStatusMaxImages`. */
const IMAGES = 50;

/** The size of managedFields when the kubelet, the controller manager and three agents write a Node. */
const MANAGED_FIELDS_BYTES = 3_300;

/** An annotation that takes their place, because the embedded API server does not keep them. */
export const MANAGED_FIELDS = "bench/managed-fields";

/** A kubelet's default `nodeStatusReportFrequency`. */
export const STATUS_SECONDS = 300;

export interface FleetOptions {
  readonly nodes: number;
  readonly granularity: Granularity;
  /** The time of the last check-in, in Unix seconds. */
  readonly now: number;
  /** Whether the agents have paused their check-ins. */
  readonly isPaused?: boolean | undefined;
}

/** The first node is the measured one, and has no agent annotations yet. */
export function fleetNodes(options: FleetOptions): JsonMap[] {
  return Array.from({ length: options.nodes }, (_, index) => {
    const location = `p${Math.floor(index / NODES_PER_LOCATION)}`;
    return fleetNode({ index, name: nameOf(index), location, internal: internalAddress(index) }, options);
  });
}

export function nameOf(index: number): string {
  return `p${Math.floor(index / NODES_PER_LOCATION)}-${index % NODES_PER_LOCATION}`;
}

/** That of an agent that supports failover. */
export const AGENT_VERSION = "0.1.0+level3";

/** @param now Unix seconds */
export function checkIn(now: number, version = AGENT_VERSION): Readonly<Record<string, string>> {
  return { "kilo.squat.ai/last-seen": String(now), "kilomesh.io/agent": `${version} ${now}` };
}

/** An endpoint in the benchmarking range of RFC 2544. */
export function endpointOf(index: number, port = 51_820): string {
  return `198.18.${index >> 8}.${index & 255}:${port}`;
}

export interface NodeIdentity {
  /** Determines the key, the endpoint and the pod CIDR. Node 0 has no agent annotations. */
  readonly index: number;
  readonly name: string;
  readonly location: string;
  readonly internal: string;
}

export function fleetNode({ index, name, location, internal }: NodeIdentity, options: FleetOptions): JsonMap {
  const podCIDR = `10.${64 + (index >> 8)}.${index & 255}.0/24`;
  const bootID = `${hex(index, 8)}-6c3b-4b1a-9f5e-2f0a4c1d7b93`;
  const { kubeletTag } = kubeletTagOf({ conditions: CONDITIONS, nodeInfo: { bootID } });
  const pause = options.isPaused && index > 0 && checkIn(1, `${AGENT_VERSION}+pause${kubeletTag}`);
  return {
    apiVersion: "v1",
    kind: "Node",
    metadata: {
      name,
      labels: labels(name, location),
      annotations: { ...annotations(index, internal, options), ...pause },
    },
    spec: { podCIDR, podCIDRs: [podCIDR], providerID: `aws:///eu-west-1a/i-${hex(index, 17)}` },
    status: {
      addresses: [
        { type: "InternalIP", address: internal },
        { type: "Hostname", address: name },
        { type: "InternalDNS", address: `${name}.eu-west-1.compute.internal` },
      ],
      capacity: resources("16", "65536000Ki"),
      allocatable: resources("15890m", "61203340Ki"),
      conditions: CONDITIONS,
      daemonEndpoints: { kubeletEndpoint: { Port: 10_250 } },
      images: images(index),
      nodeInfo: {
        architecture: "amd64",
        bootID,
        containerRuntimeVersion: "containerd://2.1.4",
        kernelVersion: "6.12.41-cloud-amd64",
        kubeProxyVersion: "",
        kubeletVersion: "v1.34.4",
        machineID: hex(index, 32),
        operatingSystem: "linux",
        osImage: "Debian GNU/Linux 13 (trixie)",
        systemUUID: `${hex(index, 8)}-91b2-4a8e-8d10-5b6f1c2e3a47`,
      },
    },
  };
}

/** Each location has a /24 of 172.16.0.0/12. */
export function internalAddress(index: number): string {
  const location = Math.floor(index / NODES_PER_LOCATION);
  return `172.${16 + (location >> 8)}.${location & 255}.${11 + (index % NODES_PER_LOCATION)}`;
}

function labels(name: string, location: string): Record<string, string> {
  return {
    "beta.kubernetes.io/arch": "amd64",
    "beta.kubernetes.io/instance-type": "m6i.4xlarge",
    "beta.kubernetes.io/os": "linux",
    "kubernetes.io/arch": "amd64",
    "kubernetes.io/hostname": name,
    "kubernetes.io/os": "linux",
    "node.kubernetes.io/instance-type": "m6i.4xlarge",
    "topology.kubernetes.io/region": location,
    "topology.kubernetes.io/zone": `${location}-a`,
  };
}

function annotations(index: number, internal: string, { granularity, now }: FleetOptions) {
  const kubelets = {
    "csi.volume.kubernetes.io/nodeid": `{"ebs.csi.aws.com":"i-${hex(index, 17)}"}`,
    "node.alpha.kubernetes.io/ttl": "0",
    "volumes.kubernetes.io/controller-managed-attach-detach": "true",
    [MANAGED_FIELDS]: "f:".repeat(MANAGED_FIELDS_BYTES / 2),
  };
  if (index === 0) return kubelets;
  return {
    ...kubelets,
    "kilo.squat.ai/endpoint": endpointOf(index),
    "kilo.squat.ai/internal-ip": `${internal}/24`,
    "kilo.squat.ai/key": keysOf(index).publicKey,
    "kilo.squat.ai/wireguard-ip": "",
    "kilo.squat.ai/discovered-endpoints": "{}",
    "kilo.squat.ai/granularity": granularity,
    ...checkIn(now),
  };
}

export function keysOf(index: number) {
  const bytes = Buffer.alloc(32, 7);
  bytes.writeUInt32LE(index, 1);
  const privateKey = SecretKey.fromBytes(bytes) as SecretKey;
  return { privateKey, publicKey: publicKeyOf(privateKey) };
}

/** About 6 kB. */
export function images(index: number): JsonMap[] {
  return Array.from({ length: IMAGES }, (_, number) => {
    const repository = `registry.example.com/team-${number % 7}/service-${number}`;
    const digest = `${repository}@sha256:${hex(index * IMAGES + number, 64)}`;
    const names = number % 3 === 0 ? [digest, `${repository}:v1.${number}.0`] : [digest];
    return { names, sizeBytes: 10_000_000 + number * 1_371 };
  });
}

function resources(cpu: string, memory: string): JsonMap {
  return { cpu, memory, "ephemeral-storage": "104845292Ki", "hugepages-1Gi": "0", pods: "110" };
}

const CONDITIONS = [
  { type: "MemoryPressure", status: "False", reason: "KubeletHasSufficientMemory" },
  { type: "DiskPressure", status: "False", reason: "KubeletHasNoDiskPressure" },
  { type: "PIDPressure", status: "False", reason: "KubeletHasSufficientPID" },
  { type: "Ready", status: "True", reason: "KubeletReady" },
].map((condition) => ({
  ...condition,
  message: "kubelet is posting the status of this node",
  lastHeartbeatTime: "2026-01-01T00:00:00Z",
  lastTransitionTime: "2025-11-03T09:12:44Z",
}));

function hex(number: number, digits: number): string {
  return number.toString(16).padStart(digits, "0");
}
