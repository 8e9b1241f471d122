/**
 * Creates a Peer whose addresses no other Peer has, even if several clients do so at once.
 *
 * The API server cannot enforce that a field is unique across objects, so this takes three steps:
 *
 * 1. Create the Peer without allowed IPs, and reserve the addresses in an annotation.
 * 2. List all Peers. If another one has or reserves an address, reserve a different one and list again.
 * 3. Turn the reservation into allowed IPs, in one patch.
 *
 * A list without a resource version sees every write that finished before it. Of two clients that reserve
 * one address, the one that lists last therefore sees the other, and does not reach step 3. Agents ignore a
 * Peer without allowed IPs, so a client that is killed before step 3 cannot take anyone's traffic.
 */
import { projectPeer } from "../../api/index.ts";
import type { UsedNetwork } from "../../inspection/index.ts";
import {
  type Address,
  familyBits,
  hostPrefix,
  type InterfaceAddress,
  interfaceAddress,
  networkOf,
  type Prefix,
} from "../../ip/index.ts";
import {
  isConflict,
  isNotFound,
  type KubeClient,
  PEERS,
  type RawObject,
  StatusError,
} from "../../kube/index.ts";
import { type PeerPlan, type PlanInput, peerFacts, planPeer } from "../../mesh/index.ts";
import { type Clock, errorMessage, InputError, sleep, systemClock } from "../../runtime/index.ts";
import type { PublicKey } from "../../wireguard/index.ts";
import type { AccessRequest } from "./access.ts";
import {
  findOverlap,
  freeAddresses,
  type Pools,
  peerNetworks,
  RESERVATION_ANNOTATION,
  reservationOf,
} from "./addresses.ts";

export type PeerClient = Pick<KubeClient, "get" | "list" | "create" | "patch" | "delete">;

export interface PeerRequest extends Pools {
  readonly name: string;
  readonly publicKey: PublicKey;
  /** Seconds, or 0 for none. */
  readonly persistentKeepalive: number;
  /** Allowed IPs that must be free. */
  readonly addresses?: readonly InterfaceAddress[] | undefined;
  /** Taken instead of an address from the pool of its family, if it is free. */
  readonly preferred?: Address | undefined;
  /** What the addresses must not overlap, apart from other Peers. See `readNetworks`. */
  readonly used: readonly UsedNetwork[];
  readonly access?: AccessRequest | undefined;
  readonly labels?: Readonly<Record<string, string>> | undefined;
  readonly annotations?: Readonly<Record<string, string>> | undefined;
}

export interface RegisterOptions {
  readonly signal?: AbortSignal | undefined;
  readonly clock?: Clock | undefined;
  /** @default Math.random */
  readonly random?: (() => number) | undefined;
}

export interface RegisteredPeer {
  readonly object: RawObject;
  readonly addresses: readonly InterfaceAddress[];
}

export class PeerExistsError extends InputError {
  constructor(name: string, isUnfinished: boolean) {
    const state = isUnfinished ? "an add that is running or was killed created it" : "it already exists";
    super(`cannot add Peer ${name}: ${state}; choose another name, or first run: kgctl peer remove ${name}`);
  }
}

const MAX_MOVES = 20;
const MAX_WAITS = 20;
const WAIT_MS = 100;

/** If this rejects, no Peer remains, or else the error says so. @throws InputError, KubeError */
export async function registerPeer(
  client: PeerClient,
  request: PeerRequest,
  { signal, clock = systemClock, random = Math.random }: RegisterOptions = {},
): Promise<RegisteredPeer> {
  const { name } = request;
  const listPeers = async () => (await client.list(PEERS, { signal })).items;
  const peers = await listPeers();
  const existing = peers.find(({ metadata }) => metadata.name === name);
  if (existing !== undefined) throw new PeerExistsError(name, reservationOf(existing).length > 0);

  let addresses = chooseAddresses(request, peers);
  const created = await createReserved(client, request, addresses);
  // The UID keeps a patch from changing a Peer that was deleted and created again by someone else.
  const update = (reserved: string | null, spec = {}) => {
    const metadata = { uid: created.metadata.uid, annotations: { [RESERVATION_ANNOTATION]: reserved } };
    return client.patch(PEERS, name, { metadata, spec }, { kind: "merge", signal });
  };

  try {
    if (request.access !== undefined && projectPeer(created).spec?.access === undefined)
      throw refusal(name, "this cluster's Peer CRD has no spec.access; upgrade Kilomesh to limit a Peer");
    for (let waits = 0, moves = 0; ; ) {
      const others = (await listPeers()).filter(({ metadata }) => metadata.name !== name);
      const prefixes = addresses.map(networkOf);
      const conflicts = others.filter((peer) => findOverlap(prefixes, peerNetworks(peer)) !== undefined);
      if (conflicts.length === 0) {
        checkKeyIsUnused(request, others);
        return { object: await update(null, addressFields(request, addresses)), addresses };
      }
      // The first name waits for the others to move, so that one client always succeeds. The wait is
      // limited, because they may have been killed.
      if (waits < MAX_WAITS && conflicts.every((peer) => yieldsTo(peer, name))) {
        waits += 1;
        await sleep(clock, WAIT_MS, signal);
        continue;
      }
      moves += 1;
      if (moves > MAX_MOVES) throw refusal(name, "other clients keep taking the free addresses");
      // The choice is random and widens with each move, so that clients stop choosing the same address.
      addresses = chooseAddresses(request, others, { among: Math.min(4 ** moves, 256), random });
      await update(textsOf(addresses).join(","));
    }
  } catch (error) {
    return await rollBack(client, created, error);
  }
}

/** Deletes the Peer, but not a later one with the same name. */
export async function unregisterPeer(client: PeerClient, { metadata }: RawObject): Promise<void> {
  await client.delete(PEERS, metadata.name, { uid: metadata.uid }).catch((error: unknown) => {
    if (!isNotFound(error) && !isConflict(error)) throw error;
  });
}

/** Deletes a Peer that cannot be used because of `cause`, and throws that. */
export async function rollBack(client: PeerClient, peer: RawObject, cause: unknown): Promise<never> {
  try {
    await unregisterPeer(client, peer);
  } catch {
    const { name } = peer.metadata;
    throw new InputError(`${errorMessage(cause)}; Peer ${name} remains, so run: kgctl peer remove ${name}`);
  }
  throw cause;
}

/** The addresses for a request, given the other Peers. This reserves nothing. @throws InputError */
export function chooseAddresses(
  request: PeerRequest,
  peers: readonly RawObject[],
  { among, random } = { among: 1, random: () => 0 as number },
): readonly InterfaceAddress[] {
  const { name, pools, optionalPools = [], preferred, addresses = [] } = request;
  checkKeyIsUnused(request, peers);
  const used = [...request.used, ...peers.flatMap(peerNetworks)];
  for (const address of addresses) {
    const taken = findOverlap([networkOf(address)], used);
    if (taken !== undefined) throw refusal(name, `${address.text} overlaps ${describe(taken)}`);
  }
  const isPreferredFree = preferred !== undefined && findOverlap([hostPrefix(preferred)], used) === undefined;
  const taken = [...pools, ...optionalPools].flatMap((pool) => {
    const free =
      isPreferredFree && preferred.family === pool.family ? [preferred] : freeAddresses(pool, used, among);
    const address = free[Math.floor(random() * free.length)];
    if (address !== undefined) return [interfaceAddress(address, familyBits(address.family))];
    if (optionalPools.includes(pool)) return [];
    throw poolExhausted(name, pool, used);
  });
  return [...addresses, ...taken].sort((a, b) => a.address.family - b.address.family);
}

function poolExhausted(name: string, pool: Prefix, used: readonly UsedNetwork[]): InputError {
  const widest = findOverlap(
    [pool],
    [...used].sort((a, b) => a.prefix.length - b.prefix.length),
  );
  const reason = widest === undefined ? "" : `; it overlaps ${describe(widest)}`;
  return refusal(name, `the pool ${pool.text} has no free address${reason}`);
}

/** @throws InputError if the agents would not accept the Peer, for example because a node has its key */
export function planNewPeer(
  input: PlanInput,
  request: PeerRequest,
  addresses: readonly InterfaceAddress[],
): PeerPlan {
  const { name } = request;
  const others = input.peers.filter(({ metadata }) => metadata.name !== name);
  const plan = planPeer({ ...input, peers: [...others, projectPeer(peerObject(request, addresses))] }, name);
  if (plan?.ready) return plan;
  const problem = plan?.problems.find(({ object }) => object.kind === "Peer" && object.name === name);
  throw new InputError(`cannot add Peer ${name}: it ${problem?.message ?? "would not be in the mesh"}`);
}

/** The Peer as it will be once it is registered. */
function peerObject(request: PeerRequest, addresses: readonly InterfaceAddress[]): RawObject {
  const { name, labels, annotations, publicKey, persistentKeepalive } = request;
  return {
    apiVersion: `${PEERS.group}/${PEERS.version}`,
    kind: PEERS.kind,
    metadata: { name, labels, annotations },
    spec: { ...addressFields(request, addresses), publicKey, persistentKeepalive },
  };
}

function addressFields({ access }: PeerRequest, addresses: readonly InterfaceAddress[]) {
  const allowedIPs = textsOf(addresses);
  return access === undefined ? { allowedIPs } : { allowedIPs: [], access: { ...access, allowedIPs } };
}

/** Takes no signal: an aborted request may still create the Peer, after the check for it below. */
async function createReserved(
  client: PeerClient,
  request: PeerRequest,
  addresses: readonly InterfaceAddress[],
): Promise<RawObject> {
  const annotations = { ...request.annotations, [RESERVATION_ANNOTATION]: textsOf(addresses).join(",") };
  try {
    return await client.create(PEERS, peerObject({ ...request, annotations }, []));
  } catch (error) {
    if (isConflict(error)) throw new PeerExistsError(request.name, false);
    if (error instanceof StatusError && error.status < 500) throw error;
    // Only the response may have been lost.
    const found = await client.get(PEERS, request.name).catch(() => undefined);
    if (found === undefined || keyOf(found) !== request.publicKey || reservationOf(found).length === 0)
      throw error;
    return rollBack(client, found, error);
  }
}

function checkKeyIsUnused({ name, publicKey }: PeerRequest, peers: readonly RawObject[]): void {
  const owner = peers.find((peer) => keyOf(peer) === publicKey);
  if (owner !== undefined) throw refusal(name, `Peer ${owner.metadata.name} has the same public key`);
}

function yieldsTo(peer: RawObject, name: string): boolean {
  return reservationOf(peer).length > 0 && peer.metadata.name > name;
}

const keyOf = (peer: RawObject) => peerFacts(projectPeer(peer)).facts.publicKey;
const textsOf = (addresses: readonly InterfaceAddress[]) => addresses.map(({ text }) => text);
const describe = ({ prefix, use }: UsedNetwork) => `${prefix.text}, which is ${use}`;
const refusal = (name: string, reason: string) => new InputError(`cannot add Peer ${name}: ${reason}`);
