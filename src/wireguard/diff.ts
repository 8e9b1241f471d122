/** Computes the smallest change that configures a device without disturbing live sessions. */
import { comparePrefixes, type Prefix } from "../ip/index.ts";
import {
  type AppliedDevice,
  type AppliedPeer,
  type DeviceChange,
  type DeviceConfig,
  type DeviceStatus,
  EMPTY_DEVICE,
  isSessionAlive,
  type PeerChange,
  type PeerConfig,
  type PeerRemoval,
  type PeerSetting,
  type PeerStatus,
} from "./device.ts";
import { sameEndpoint } from "./endpoint.ts";
import { nonZeroKey, type PublicKey, type SecretKey } from "./key.ts";

export interface DiffContext {
  /** Unix seconds, on the clock that the device uses for handshake times. */
  readonly now: number;
  /** The last applied configuration. Undefined after a restart. */
  readonly previous?: AppliedDevice | undefined;
}

/**
 * Returns the change that turns `actual` into `desired`. An undefined `actual` is a new device.
 *
 * - The change contains only the peers and fields that differ. Allowed IPs are compared as sets, and private
 *   keys in clamped form. After it is applied, the next diff is empty.
 * - An endpoint learned during a live session is kept (see `endpointToWrite`).
 * - A prefix that moves between peers always has an owner. The gaining peer is updated before the losing
 *   one, and removals come last. A peer that only loses prefixes to other peers is not updated at all. If
 *   peers swap prefixes in a cycle, the first one keeps its old prefix until a later update takes it.
 * - A peer that has no obsolete prefix gets its new prefixes added, so it never loses the others.
 */
export function diffDevice(
  desired: DeviceConfig,
  actual: DeviceStatus | undefined,
  context: DiffContext,
): DeviceChange {
  const device = actual ?? EMPTY_DEVICE;
  const change: Writable<DeviceChange> = { peers: diffPeers(desired, device, context) };
  const privateKey = nonZeroKey(desired.privateKey);
  if (privateKey !== undefined && !samePrivateKey(privateKey, device.privateKey))
    change.privateKey = privateKey;
  if (desired.listenPort !== 0 && desired.listenPort !== device.listenPort) {
    change.listenPort = desired.listenPort;
  }
  return change;
}

/** The text "kilomesh: obsolete allowed IPs..", so nobody has its private key. */
const DISCARD_KEY = "a2lsb21lc2g6IG9ic29sZXRlIGFsbG93ZWQgSVBzLi4=" as PublicKey;

/**
 * Rewrites a change so that the prefixes which a peer keeps are never absent. Replacing a list clears it first,
 * which drops packets, and most WireGuard versions cannot remove a single prefix. So a temporary peer takes the
 * obsolete prefixes, and is removed with them. If the change is interrupted, the next diff removes that peer.
 */
export function withoutReplacedLists(change: DeviceChange): DeviceChange {
  const allowedIPs = change.peers.flatMap((peer) => (peer.kind === "update" && peer.obsoleteIPs) || []);
  if (allowedIPs.length === 0) return change;
  const peers = change.peers.map((peer) =>
    peer.kind === "update" && peer.obsoleteIPs ? { ...peer, onlyAdds: true } : peer,
  );
  const publicKey = DISCARD_KEY;
  return {
    ...change,
    peers: [...peers, { kind: "add", publicKey, allowedIPs }, { kind: "remove", publicKey }],
  };
}

type Writable<T> = { -readonly [Key in keyof T]: T[Key] };

function diffPeers(desired: DeviceConfig, device: DeviceStatus, context: DiffContext): PeerChange[] {
  const present = byKey(device.peers);
  const previous = byKey(context.previous?.peers ?? []);
  const owners = ownersOf(desired.peers);
  const settings: PeerSetting[] = [];
  for (const peer of desired.peers) {
    const status = present.get(peer.publicKey);
    const setting =
      status === undefined
        ? addition(peer)
        : update(peer, status, previous.get(peer.publicKey), owners, context.now);
    if (setting !== undefined) settings.push(setting);
  }
  const kept = byKey(desired.peers);
  const removals = device.peers
    .filter((peer) => !kept.has(peer.publicKey))
    .map((peer): PeerRemoval => ({ kind: "remove", publicKey: peer.publicKey }));
  return [...orderWithoutGaps(settings, present, owners), ...removals];
}

function addition(desired: PeerConfig): PeerSetting {
  const setting: Writable<PeerSetting> = {
    kind: "add",
    publicKey: desired.publicKey,
    allowedIPs: desired.allowedIPs,
    persistentKeepalive: desired.persistentKeepalive,
  };
  const presharedKey = nonZeroKey(desired.presharedKey);
  if (presharedKey !== undefined) setting.presharedKey = presharedKey;
  if (desired.endpoint !== undefined) setting.endpoint = desired.endpoint;
  return setting;
}

/** Returns undefined if the peer needs no change. */
function update(
  desired: PeerConfig,
  status: PeerStatus,
  previous: AppliedPeer | undefined,
  owners: ReadonlyMap<string, PublicKey>,
  now: number,
): PeerSetting | undefined {
  const setting: Writable<PeerSetting> = { kind: "update", publicKey: desired.publicKey };
  const presharedKey = nonZeroKey(desired.presharedKey);
  const endpoint = endpointToWrite(desired, status, previous, now);
  if (!sameSecret(presharedKey, nonZeroKey(status.presharedKey))) setting.presharedKey = presharedKey ?? null;
  if (endpoint !== undefined) setting.endpoint = endpoint;
  const obsoleteIPs = status.allowedIPs.filter((prefix) => !owners.has(prefix.text));
  if (obsoleteIPs.length > 0 || lacksAny(desired, status)) setting.allowedIPs = desired.allowedIPs;
  if (obsoleteIPs.length > 0) setting.obsoleteIPs = obsoleteIPs;
  else if (setting.allowedIPs !== undefined) setting.onlyAdds = true;
  if (desired.persistentKeepalive !== status.persistentKeepalive) {
    setting.persistentKeepalive = desired.persistentKeepalive;
  }
  return Object.keys(setting).length > 2 ? setting : undefined;
}

/**
 * Returns the endpoint to write to an existing peer, if any. The device's endpoint may have been learned
 * through NAT or roaming, so it is kept while the session is alive, unless the configured endpoint changed. A
 * peer that is missing from the previous configuration does not count as changed.
 */
function endpointToWrite(
  desired: PeerConfig,
  status: PeerStatus,
  previous: AppliedPeer | undefined,
  now: number,
): PeerConfig["endpoint"] {
  if (desired.endpoint === undefined || sameEndpoint(desired.endpoint, status.endpoint)) return undefined;
  const configChanged = previous !== undefined && !sameEndpoint(desired.endpoint, previous.endpoint);
  const leaveAlone =
    status.endpoint !== undefined && !configChanged && isSessionAlive(status.latestHandshake, now);
  return leaveAlone ? undefined : desired.endpoint;
}

function lacksAny(desired: PeerConfig, status: PeerStatus): boolean {
  const existing = new Set(status.allowedIPs.map((prefix) => prefix.text));
  return desired.allowedIPs.some((prefix) => !existing.has(prefix.text));
}

/** Orders and extends the settings so that a moving prefix has an owner after every step. */
function orderWithoutGaps(
  settings: readonly PeerSetting[],
  present: ReadonlyMap<PublicKey, PeerStatus>,
  owners: ReadonlyMap<string, PublicKey>,
): PeerSetting[] {
  const lostBy = (peer: PublicKey): readonly Prefix[] =>
    (present.get(peer)?.allowedIPs ?? []).filter((prefix) => {
      const owner = owners.get(prefix.text);
      return owner !== undefined && owner !== peer;
    });
  const applied = new Set<PublicKey>();
  return gainersFirst(settings, lostBy, owners).map((setting) => {
    applied.add(setting.publicKey);
    if (setting.allowedIPs === undefined || setting.onlyAdds === true) return setting;
    const takenLater = lostBy(setting.publicKey).filter((prefix) => {
      const owner = owners.get(prefix.text);
      return owner !== undefined && !applied.has(owner);
    });
    if (takenLater.length === 0) return setting;
    return { ...setting, allowedIPs: [...setting.allowedIPs, ...takenLater].sort(comparePrefixes) };
  });
}

function byKey<Peer extends AppliedPeer>(peers: readonly Peer[]): Map<PublicKey, Peer> {
  return new Map(peers.map((peer) => [peer.publicKey, peer]));
}

function ownersOf(peers: readonly PeerConfig[]): Map<string, PublicKey> {
  const owners = new Map<string, PublicKey>();
  for (const peer of peers) for (const prefix of peer.allowedIPs) owners.set(prefix.text, peer.publicKey);
  return owners;
}

function sameSecret(a: SecretKey | undefined, b: SecretKey | undefined): boolean {
  return a === undefined ? b === undefined : a.equals(b);
}

function samePrivateKey(desired: SecretKey, actual: SecretKey | undefined): boolean {
  return desired.clamped().equals(nonZeroKey(actual)?.clamped());
}

/**
 * Orders settings so that a peer that gains a prefix precedes the peer that loses it, and otherwise keeps
 * their order. In a cycle, the peer that was listed first comes last.
 *
 * @param lostBy the prefixes that a peer has now and that move to other peers
 * @param owners the desired owner of each prefix, by prefix text
 */
export function gainersFirst(
  settings: readonly PeerSetting[],
  lostBy: (peer: PublicKey) => readonly Prefix[],
  owners: ReadonlyMap<string, PublicKey>,
): PeerSetting[] {
  const byKey = new Map(settings.map((setting) => [setting.publicKey, setting]));
  const gainersFrom = (loser: PeerSetting): PeerSetting[] => {
    const keys = new Set(lostBy(loser.publicKey).map((prefix) => owners.get(prefix.text)));
    return [...keys].flatMap((key) => (key === undefined ? [] : (byKey.get(key) ?? [])));
  };
  return postOrder(settings, gainersFrom);
}

/**
 * Puts each item after its dependencies. Iterative, because renumbering makes a chain as long as the mesh.
 */
function postOrder<Item>(items: readonly Item[], dependsOn: (item: Item) => readonly Item[]): Item[] {
  const entered = new Set<Item>();
  const finished = new Set<Item>();
  const stack = [...items].reverse();
  for (let item = stack.at(-1); item !== undefined; item = stack.at(-1)) {
    if (entered.has(item)) {
      stack.pop();
      finished.add(item);
      continue;
    }
    entered.add(item);
    stack.push(
      ...dependsOn(item)
        .filter((dependency) => !entered.has(dependency))
        .reverse(),
    );
  }
  return [...finished];
}
