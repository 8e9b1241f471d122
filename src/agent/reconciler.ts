/**
 * One pass: what the cluster says and what the host has become a plan, the plan becomes the fewest changes, and these are applied.
 * Everything is looked at anew in each pass, so a pass that was lost, or that failed half-way, needs no memory to be made good.
 */
import type { Liveness } from "../health/index.ts";
import { type Address, networkOf } from "../ip/index.ts";
import { type ApplyFailure, type HostFacts, isPortTaken } from "../linux/index.ts";
import {
  type AnnotationPatch,
  type DiscoveredAddresses,
  diffHost,
  type HostChanges,
  type HostState,
  isEmptyChange,
  type NodeObject,
  type OwnHost,
  type Plan,
  type PlanInput,
  planAgent,
  serverRoutes,
  serverTurn,
  TUNNEL_LINK,
  withoutRemovals,
} from "../mesh/index.ts";
import { contactsOf, type DeviceContacts, type DeviceStatus } from "../wireguard/index.ts";
import { AddressChoice } from "./address-choice.ts";
import { DeletedNodes } from "./deleted-nodes.ts";
import { Farewells } from "./farewells.ts";
import { HostError } from "./host-error.ts";
import { LearnedEndpoints } from "./learned.ts";
import { meshMtu } from "./mtu.ts";
import type { AgentOptions } from "./options.ts";
import type { AgentParts } from "./parts.ts";

/** What a pass came to. */
export interface PassResult {
  readonly plan: Plan;
  /** What the own Node has to say beyond what it says; undefined when nothing. */
  readonly patch: AnnotationPatch | undefined;
  /** Operations that could not be done, one message each. */
  readonly failures: readonly string[];
  /** What was applied; undefined when there was nothing to do, or nothing of it could be done. */
  readonly changes: HostChanges | undefined;
  /** WireGuard works here, as far as this pass could tell. */
  readonly hasTunnel: boolean;
  /** This host is reached at another address than at the pass before. */
  readonly moved: boolean;
  /** Addresses that this host had at the pass before, and has no more. */
  readonly lost: readonly Address[];
  /** After so many milliseconds the plan may come out otherwise by itself, see `Farewells`. */
  readonly restMs: number | undefined;
}

/** How this pass sees the cluster. */
export interface View {
  /** The own Node, with our own writes on top. */
  readonly ownNode: NodeObject;
  /** What the own Node shall say of this agent. */
  readonly version: string;
  /** Unix seconds at which the API server was last heard. */
  readonly heardAt: number;
  readonly liveness: (host: HostState) => Liveness;
}

/** The host, and what was made of it. */
interface Surroundings extends HostFacts {
  readonly discovered: DiscoveredAddresses;
}

export class Reconciler {
  readonly #options: AgentOptions;
  readonly #parts: AgentParts;
  /** Of the device that was applied last: tells a changed endpoint from one that WireGuard learned. */
  #applied: DeviceContacts | undefined;
  readonly #learned = new LearnedEndpoints();
  readonly #farewells = new Farewells();
  readonly #deletedNodes = new DeletedNodes();
  /** Where this host was reached at the last pass. */
  #address: Address | undefined;
  /** All that it had then. */
  #addresses: readonly Address[] = [];
  #heardPastMesh = false;
  readonly #choice: AddressChoice;

  constructor(options: AgentOptions, parts: AgentParts) {
    this.#options = options;
    this.#parts = parts;
    this.#choice = new AddressChoice(options, parts.hostnameAddresses);
  }

  async pass(view: View, signal: AbortSignal): Promise<PassResult> {
    const { host } = this.#parts;
    const now = Math.floor(Date.now() / 1000);
    const facts = await host.facts();
    const discovered = this.#choice.of(view.ownNode, facts);
    host.setPrivateLink(discovered.privateLink);
    const actual = await host.read();
    this.#refuseOthersLink(deviceOf(actual));
    const liveness = view.liveness(actual);
    this.#learned.saw(deviceOf(actual), now);
    if (serverTurn(now - view.heardAt) === 0)
      this.#heardPastMesh = serverRoutes(actual, this.#parts.apiServer()).length === 0;
    const { plan, patch } = planAgent(
      this.#input(view, { ...facts, discovered }, deviceOf(actual), liveness, now),
      {
        publicKey: this.#parts.publicKey,
        version: view.version,
        discovered,
        heardPastMesh: this.#heardPastMesh,
      },
    );
    this.#learned.heardByOthers(plan.topology.heardByOthers, now);
    if (plan.state.mesh !== undefined) this.#learned.retain(plan.state.mesh.device, now);
    const difference = diffHost(plan.state, actual, { now, previous: this.#applied });
    const changes = plan.ready ? difference : withoutRemovals(difference, actual);
    const before = host.mutations;
    const failures = isEmptyChange(changes) ? [] : await host.apply(changes, signal);
    // A try of which nothing succeeded has changed nothing: a foreign route in a place of ours is met again and again.
    const changed = !isEmptyChange(changes) && (failures.length === 0 || host.mutations > before);
    const unlikePlanned = failures.filter(({ part }) => part === "mesh" || part === "device");
    if (unlikePlanned.every(isPortTaken))
      this.#applied = plan.state.mesh && contactsOf(plan.state.mesh.device);
    return {
      plan,
      patch,
      failures: failures.map((failure) => failure.message),
      changes: changed ? withoutFailedWrites(changes, failures) : undefined,
      hasTunnel: unlikePlanned.length === 0 || (await this.#hasTunnel(plan)),
      moved: this.#hasMoved(discovered.external),
      lost: this.#lost(addressesOf(facts)),
      restMs: this.#farewells.restMs(Date.now()),
    };
  }

  /**
   * A link that kg is given, not makes, may be in use already, as a bastion's is: the first change would take its key and peers. An empty one has
   * no key, and one that kg has served has ours.
   */
  #refuseOthersLink(device: DeviceStatus | undefined): void {
    const { createInterface, interface: name } = this.#options;
    const key = device?.privateKey;
    if (createInterface || key === undefined || key.equals(this.#parts.privateKey.clamped())) return;
    throw new HostError(
      `cannot use ${name}: it holds another private key than this host's, so it is somebody else's; give kg an empty link, or take the key away with "wg set ${name} private-key /dev/null"`,
    );
  }

  /** One bad Peer may keep a device from being all that was planned, and it works. On a host that does not lead the link is down. */
  async #hasTunnel({ leader }: Plan): Promise<boolean> {
    const { mesh } = await this.#parts.host.read();
    return mesh !== undefined && (mesh.up || !leader);
  }

  /** A host that has no address for a while and then the one it had has not moved. */
  #hasMoved(address: Address | undefined): boolean {
    if (address === undefined) return false;
    const before = this.#address;
    this.#address = address;
    return before !== undefined && before.text !== address.text;
  }

  #lost(addresses: readonly Address[]): readonly Address[] {
    const still = new Set(addresses.map(({ text }) => text));
    const lost = this.#addresses.filter(({ text }) => !still.has(text));
    this.#addresses = addresses;
    return lost;
  }

  #input(
    view: View,
    facts: Surroundings,
    device: DeviceStatus | undefined,
    liveness: Liveness,
    now: number,
  ): PlanInput {
    const { nodes, peers, publicKey, privateKey, resolve } = this.#parts;
    const { hostname } = this.#options;
    const foreign = facts.links.filter(
      ({ name }) => name !== this.#options.interface && name !== TUNNEL_LINK,
    );
    return {
      hostname,
      now,
      nodes: [...nodes.items().values()].map((node) =>
        node.metadata.name === hostname ? view.ownNode : node,
      ),
      deletedNodes: this.#deletedNodes.list(nodes.items(), Date.now()),
      peers: this.#farewells.peers(peers.items(), Date.now()),
      accepts: this.#parts.acceptance.current,
      options: this.#options.mesh,
      own: {
        publicKey,
        privateKey,
        mtu: meshMtu(facts, this.#options.mtu, this.#options.interface),
        learned: this.#learned.list(),
        sendsTo: (device?.peers ?? []).flatMap(({ endpoint }) => (endpoint ? [endpoint.address] : [])),
        addresses: addressesOf({ links: foreign }),
        location: locationOf(facts),
        connected: foreign.flatMap(({ addresses }) => addresses.map(networkOf)),
        family: facts.defaultRoute?.family,
        apiServer: this.#parts.apiServer(),
      },
      liveness,
      heardAt: view.heardAt,
      resolve,
    };
  }
}

/** Keeps the log from reporting a table or CNI file as written when it was not. */
function withoutFailedWrites(changes: HostChanges, failures: readonly ApplyFailure[]): HostChanges {
  if (failures.some(({ part, subject }) => part === "firewall" && subject !== "read"))
    return { ...changes, firewall: undefined, cni: undefined };
  return failures.some(({ part }) => part === "cni") ? { ...changes, cni: undefined } : changes;
}

function locationOf({ links, discovered }: Surroundings): OwnHost["location"] {
  const link = links.find(({ name }) => name === discovered.privateLink);
  return link && discovered.internalIP && { address: discovered.internalIP.address, mtu: link.mtu };
}

function addressesOf({ links }: Pick<HostFacts, "links">): readonly Address[] {
  return links.flatMap((link) => link.addresses.map(({ address }) => address));
}

/** What was read of a device has the handshakes of its peers. */
function deviceOf(state: HostState): DeviceStatus | undefined {
  const device = state.mesh?.device;
  if (device === undefined) return undefined;
  return isStatus(device) ? device : undefined;
}

function isStatus(device: NonNullable<HostState["mesh"]>["device"]): device is DeviceStatus {
  return device.peers.every((peer) => "latestHandshake" in peer);
}
