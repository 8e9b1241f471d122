/** The output of `kg clustermesh plan`. */
import type {
  DesiredPeer,
  MemberPlan,
  MeshPreview,
  ObservedPeer,
  PairPreview,
  Problem,
} from "../../clustermesh/index.ts";
import { hanging, paragraphs, section } from "./text.ts";

/** @param known the clusters whose objects were given, by name */
export function meshPreviewText(preview: MeshPreview, known: ReadonlyMap<string, unknown>): string[] {
  const { mesh, plan } = preview;
  const { namespace = "default", name } = mesh.metadata;
  const title = `ClusterMesh ${namespace}/${name}`;
  if (plan.blocked !== undefined) {
    const { reason, message } = plan.blocked;
    return [
      `${title}: NOTHING WOULD BE WRITTEN`,
      ...hanging(`${reason}: ${message}`).map((line) => `  ${line}`),
    ];
  }
  const isLeaving = mesh.metadata.deletionTimestamp !== undefined;
  const verdict = isLeaving ? "being deleted, together with its Peers" : "valid, and no networks overlap";
  const names = (mesh.spec?.clusters ?? []).map((entry) => entry.name);
  const missing = names.filter((each) => !known.has(each));
  const targets = names.filter((each) => known.has(each));
  const unknown = missing.flatMap((each) => hanging(`${each}: pass its objects with --cluster ${each}=FILE`));
  return paragraphs([
    [`${title} of ${names.join(", ")}: ${verdict}`],
    ...(missing.length === 0 ? [] : [section("Not planned", unknown)]),
    ...targets.map((target) => {
      const others = isLeaving ? [] : missing;
      const notice =
        others.length === 0 ? [] : [`(unknown: the objects of ${others.join(", ")} are missing)`];
      return section(`Peers in ${target}`, [...peersIn(target, preview), ...notice]);
    }),
    ...(targets.length === 0 ? [] : [section("Skipped", skippedLines(preview))]),
  ]);
}

function peersIn(target: string, { plan: { members }, pairs }: MeshPreview): string[] {
  const mismatched = members.find(({ name }) => name === target)?.mismatchedNetworks;
  if (mismatched !== undefined) return mismatchLines(target, mismatched);
  return pairs.filter((pair) => pair.target === target).flatMap(pairLines);
}

function mismatchLines(name: string, networks: NonNullable<MemberPlan["mismatchedNetworks"]>): string[] {
  const reason = `no node has a pod CIDR in ${networks.map(({ text }) => text).join(", ")}`;
  const advice = `pass the objects of ${name}, or correct its allowedNetworks`;
  return hanging(
    `NOTHING WOULD BE WRITTEN: this appears to be another cluster, because ${reason}; ${advice}`,
  );
}

function pairLines({ source, plan, changes, observed }: PairPreview): string[] {
  const written = new Set(changes.apply.map(({ name }) => name));
  const refused = new Set(changes.conflicts.length === 0 ? [] : conflicting(plan.peers, observed, written));
  const desired = [...plan.peers.values()].filter(({ name }) => !refused.has(name));
  return [
    ...desired.flatMap((peer) =>
      written.has(peer.name) ? writtenLines(peer, observed) : [`= ${peer.name}`],
    ),
    ...changes.remove.map(({ name }) => `- ${name}`),
    ...changes.heldBack.map(({ name }) =>
      changes.guard?.names.has(name)
        ? `- ${name}, after a minute: the removal of many Peers at once is checked twice`
        : `= ${name}, kept: the objects given for ${source} belong to another cluster`,
    ),
  ];
}

/** Desired Peers that are neither written nor up to date, because another owner has that name. */
function conflicting(
  desired: ReadonlyMap<string, DesiredPeer>,
  observed: ReadonlyMap<string, ObservedPeer>,
  written: ReadonlySet<string>,
): string[] {
  const names = [...desired.values()].filter(({ name, text }) => observed.get(name)?.text !== text);
  return names.flatMap(({ name }) => (written.has(name) ? [] : name));
}

function writtenLines(peer: DesiredPeer, observed: ReadonlyMap<string, ObservedPeer>): string[] {
  const now = describePeer(peer.text);
  const existing = observed.get(peer.name);
  if (existing === undefined) {
    return [
      `+ ${peer.name}`,
      `    ${now.endpoint}, ${now.keepalive}`,
      ...hanging(now.networks.join(", ")).map((line) => `    ${line}`),
    ];
  }
  const before = describePeer(existing.text);
  const added = now.networks.filter((network) => !before.networks.includes(network));
  const removed = before.networks.filter((network) => !now.networks.includes(network));
  const lines = [
    ...(now.endpoint === before.endpoint ? [] : [`${now.endpoint} (${before.endpoint} before)`]),
    ...(now.keepalive === before.keepalive ? [] : [`${now.keepalive} (${before.keepalive} before)`]),
    ...(now.publicKey === before.publicKey ? [] : ["new public key"]),
    ...added.map((network) => `+ ${network}`),
    ...removed.map((network) => `- ${network}`),
    ...(existing.owner === undefined ? ["owner label added"] : []),
  ];
  return [`~ ${peer.name}`, ...lines.map((line) => `    ${line}`)];
}

function skippedLines({ plan: { members }, pairs }: MeshPreview): string[] {
  return [
    ...members.flatMap(({ name, exported, warnings }) =>
      [...(exported?.skipped ?? []), ...warnings].flatMap((problem) => problemLines(name, problem)),
    ),
    ...pairs.flatMap(({ source, target, plan, changes }) =>
      [...plan.problems, ...changes.conflicts].flatMap((problem) =>
        problemLines(`${source} in ${target}`, problem),
      ),
    ),
  ];
}

function problemLines(where: string, { reason, message, count = 1 }: Problem): string[] {
  return hanging(`${where}: ${reason}${count > 1 ? ` (${count})` : ""}: ${message}`);
}

interface PeerBody {
  readonly spec: {
    readonly allowedIPs: readonly string[];
    readonly endpoint?: {
      readonly dnsOrIP: { readonly dns?: string; readonly ip?: string };
      readonly port: number;
    };
    readonly persistentKeepalive: number;
    readonly publicKey: string;
  };
}

function describePeer(text: string) {
  const { allowedIPs, endpoint, persistentKeepalive, publicKey } = (JSON.parse(text) as PeerBody).spec;
  const { dns, ip } = endpoint?.dnsOrIP ?? {};
  const host = dns ?? (ip?.includes(":") ? `[${ip}]` : ip);
  return {
    networks: allowedIPs,
    endpoint:
      endpoint === undefined ? "no endpoint (it initiates the handshake)" : `at ${host}:${endpoint.port}`,
    keepalive: persistentKeepalive === 0 ? "no keepalive" : `keepalive ${persistentKeepalive} s`,
    publicKey,
  };
}
