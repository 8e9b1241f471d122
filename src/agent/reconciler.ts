/**
 * The observe, plan and apply steps of a reconcile. Each reconcile reads the whole host again, so the next
 * one repairs whatever a failed one left behind. Between reconciles, a plan that was applied without a failure
 * can be updated without reading the host.
 */
import { createHash } from "node:crypto";
import { setImmediate } from "node:timers/promises";
import type { Liveness } from "../health/index.ts";
import { type Address, networkOf } from "../ip/index.ts";
import { type ApplyFailure, type HostFacts, isPortTaken } from "../linux/index.ts";
import {
  type AgentPlan,
  apiServerAttempt,
  type DiscoveredAddresses,
  describeForeignRouting,
  diffHost,
  type HostChanges,
  type HostState,
  hasTunnels,
  hostRoutesTo,
  IncrementalPlanner,
  IPIP_LINK,
  isEmptyChange,
  type MeshChange,
  type NodeObject,
  type OwnAgentInfo,
  type OwnHost,
  overlayOf,
  type Plan,
  type PlanInput,
  type PlanUpdate,
  type Problem,
  planAgent,
  type Route,
  VXLAN_LINK,
  withoutRemovals,
} from "../mesh/index.ts";
import type { AppliedDevice, DeviceStatus } from "../wireguard/index.ts";
import { PeerGracePeriod } from "./cluster/grace-periods.ts";
import type { AgentDependencies } from "./dependencies.ts";
import { AddressSelector, discoveryProblems } from "./host/addresses.ts";
import { BlockListStore } from "./host/block-list.ts";
import { DualStackSupport, hostNeedsVxlan, isOptional } from "./host/dual-stack.ts";
import { describeMtus, mssClampProblems } from "./host/mtu.ts";
import { HostError } from "./host/preconditions.ts";
import { refusedRoutes } from "./host/refused-routes.ts";
import type { AgentOptions } from "./options.ts";
import { standbyFailures } from "./wireguard/standby-failures.ts";

/** In a smaller mesh, a whole reconcile takes less time than one step takes in the largest. */
const LARGE_MESH_NODES = 500;

export interface ObservedHost {
  /** Unix seconds. */
  readonly now: number;
  readonly facts: HostFacts;
  readonly discovered: DiscoveredAddresses;
  readonly state: HostState;
  readonly device: DeviceStatus | undefined;
  readonly blocked: PlanInput["blocked"];
}

/** What the plan needs to know about the cluster besides the cached objects. */
export interface ClusterView {
  /** Includes writes that the watch has not delivered yet. */
  readonly localNode: NodeObject;
  /** What to announce about this agent. */
  readonly agent: OwnAgentInfo;
  /** When the API server last responded, in Unix milliseconds. */
  readonly lastContact: number;
  readonly liveness: Liveness;
  readonly isOnVxlanTrial: boolean;
  readonly claims?: PlanInput["claims"];
  readonly detours: OwnHost["detours"];
  readonly proxiedServers: readonly Address[];
}

export interface ApplyResult {
  /** Undefined if there was nothing to do, or if every operation failed. */
  readonly changes: HostChanges | undefined;
  /** One message per failed operation. */
  readonly failures: readonly string[];
  /** Problems of the host that do not make it unready. */
  readonly problems: readonly Problem[];
  readonly wireguardWorks: boolean;
  /** Whether the host's external address changed since the previous apply. */
  readonly addressChanged: boolean;
  /** Addresses that the host has lost since the previous apply. */
  readonly lostAddresses: readonly Address[];
  /** When a grace period ends, which changes the plan without any event. */
  readonly replanInMs: number | undefined;
}

export class Reconciler {
  readonly #options: AgentOptions;
  readonly #deps: AgentDependencies;
  readonly #addressSelector: AddressSelector;
  readonly #dualStack = new DualStackSupport();
  readonly #peerGracePeriod = new PeerGracePeriod();
  readonly #blockList: BlockListStore;
  readonly #planner = new IncrementalPlanner((text) => createHash("sha256").update(text).digest("base64"));
  /** The planner's last plan, unless something else has changed the host since. */
  #current: { readonly plan: Plan; isApplied: boolean } | undefined;
  /** Lets the diff distinguish an endpoint that the plan changed from one that WireGuard learned. */
  #lastApplied: AppliedDevice | undefined;
  #lastExternalAddress: Address | undefined;
  #lastAddresses: readonly Address[] = [];
  /** Whether the route on which the API server last responded bypasses the mesh. */
  #contactBypassedMesh = false;
  /** The mesh routes to the API server that plans have removed because the server is silent, by destination. */
  readonly #suspendedRoutes = new Map<string, Route>();

  constructor(options: AgentOptions, deps: AgentDependencies) {
    this.#options = options;
    this.#deps = deps;
    this.#blockList = new BlockListStore(options.hostname, deps.stateFiles, deps.log);
    this.#addressSelector = new AddressSelector(options, deps.hostnameAddresses);
  }

  /** @throws HostError if the WireGuard link belongs to something else */
  async observe(localNode: NodeObject): Promise<ObservedHost> {
    const { host, clock } = this.#deps;
    this.invalidate();
    const now = Math.floor(clock.now() / 1000);
    const facts = await host.facts();
    const discovered = this.#addressSelector.select(localNode, facts);
    host.setPrivateLink(discovered.privateLink);
    const readAt = clock.elapsed();
    const state = await host.read();
    await this.#yieldIfLarge();
    const device = deviceStatusOf(state);
    this.#checkLinkOwner(device);
    this.#deps.tunnels.observe(device, readAt);
    const blocked = await this.#blockList.planInput(localNode, state);
    await this.#yieldIfLarge();
    return { now, facts, discovered, state, device, blocked };
  }

  plan(observed: ObservedHost, view: ClusterView): AgentPlan {
    const { localNode, agent, lastContact, liveness, isOnVxlanTrial, claims, detours, proxiedServers } = view;
    const { nodes, peers, acceptance, publicKey, resolve, apiServer, clock } = this.#deps;
    const { hostname, mesh } = this.#options;
    const { now, facts, discovered, state } = observed;
    const lastContactSeconds = Math.floor(lastContact / 1000);
    const servers = [...apiServer(), ...proxiedServers];
    const isSilent = apiServerAttempt(now - lastContactSeconds) > 0;
    const serverRoutes = hostRoutesTo(state, servers);
    if (!isSilent) this.#contactBypassedMesh = serverRoutes.length === 0;
    const vxlan = { isNeeded: hostNeedsVxlan(localNode, discovered, mesh), isOnTrial: isOnVxlanTrial };
    const planned = planAgent(
      {
        hostname,
        now,
        nodes: [...nodes.items().values()].map((node) =>
          node.metadata.name === hostname ? localNode : node,
        ),
        blocked: observed.blocked,
        peers: this.#peerGracePeriod.update(peers.items(), clock.elapsed()),
        accepts: acceptance.current,
        options: mesh,
        own: {
          ...this.#describeHost(observed),
          discoveredMtus: this.#deps.discoveredMtus?.(state.routes),
          endpointProgress: this.#deps.tunnels.progress,
          detours,
          proxiedApiServers: proxiedServers,
          prefersPrivate: this.#options.prioritisePrivateAddresses,
          problems: [
            ...discoveryProblems(localNode, discovered, this.#options),
            ...mssClampProblems(state, hostname),
          ],
        },
        liveness,
        claims,
        apiServerLastContact: lastContactSeconds,
        resolve,
      },
      {
        publicKey,
        agent: { ...agent, vxlan: this.#dualStack.vxlanSupport(localNode, vxlan) },
        discovered,
        cniCompatibilityIP: overlayOf(mesh).announcedAddress(facts.links),
        lastContactBypassedMesh: this.#contactBypassedMesh,
      },
      (input) => this.#planner.plan(input),
    );
    const { plan } = planned;
    const suspended = this.#suspendedRoutes;
    for (const route of serverRoutes) suspended.set(route.destination.text, route);
    for (const { destination } of hostRoutesTo(plan.state, servers)) suspended.delete(destination.text);
    if (!isSilent) suspended.clear();
    this.#current = { plan, isApplied: false };
    return planned;
  }

  /** Call it before the agent exits. The next one can bypass these routes again, but could not recreate them. */
  async restoreApiServerRoutes(): Promise<void> {
    const setRoutes = [...this.#suspendedRoutes.values()];
    if (setRoutes.length === 0) return;
    const changes = { setRoutes, removeRoutes: [], addRules: [], removeRules: [] };
    await this.#deps.host.apply(changes, new AbortController().signal);
  }

  /** Makes the next change take a full reconcile. Call it after changing the host or the plan by other means. */
  invalidate(): void {
    this.#current = undefined;
  }

  /** Updates the applied plan for one change. Returns undefined if the change needs a reconcile. */
  update(change: MeshChange, endpointProgress: OwnHost["endpointProgress"]): PlanUpdate | undefined {
    const before = this.#current;
    this.invalidate();
    const update = before?.isApplied ? this.#planner.update(change, endpointProgress) : undefined;
    if (update === undefined) return undefined;
    const { plan } = update;
    this.#current = { plan, isApplied: false };
    return update;
  }

  /** Resolves to false if anything failed. A reconcile then repeats the operation and reports the failure. */
  async applyUpdate({ plan, changes }: PlanUpdate, signal: AbortSignal): Promise<boolean> {
    const failures = isEmptyChange(changes) ? [] : await this.#deps.host.apply(changes, signal);
    if (failures.length > 0) return false;
    this.#lastApplied = plan.state.mesh?.device;
    this.#markApplied(plan);
    return true;
  }

  #markApplied(plan: Plan): void {
    if (this.#current?.plan === plan) this.#current.isApplied = true;
  }

  async apply(plan: Plan, observed: ObservedHost, signal: AbortSignal): Promise<ApplyResult> {
    const { host, clock } = this.#deps;
    const { now, state, facts, discovered } = observed;
    await this.#yieldIfLarge();
    const difference = diffHost(plan.state, state, { now, previous: this.#lastApplied });
    const changes = plan.ready ? difference : withoutRemovals(difference, state);
    await this.#yieldIfLarge();
    this.#dualStack.enableForwarding(host, plan);
    const mutationsBefore = host.mutations;
    const failures = isEmptyChange(changes) ? [] : await host.apply(changes, signal);
    // An operation that keeps failing, such as a route that conflicts with a foreign one, is not a change.
    const changed = !isEmptyChange(changes) && (failures.length === 0 || host.mutations > mutationsBefore);
    const deviceFailures = failures.filter(({ part }) => part === "mesh" || part === "device");
    if (deviceFailures.every(isPortTaken)) this.#lastApplied = plan.state.mesh?.device;
    const isOutdated = this.#dualStack.record(failures);
    await this.#blockList.save(plan.blocked.list);
    const forwardFailures = await this.#deps.applyForwardRules(plan);
    const refused = refusedRoutes(failures, plan, facts.links);
    const spare = standbyFailures(failures, plan, state.mesh !== undefined);
    const messages = [
      ...(plan.waitingFor ? [plan.waitingFor] : []),
      ...failures
        .filter(
          (failure) => !isOptional(failure) && !refused.failures.has(failure) && !spare.failures.has(failure),
        )
        .map(({ message }) => message),
      ...forwardFailures,
    ];
    if (messages.length + spare.failures.size === 0) this.#markApplied(plan);
    return {
      changes: changed ? withoutFailedWrites(changes, failures) : undefined,
      failures: messages,
      problems: [...this.#blockList.problems, ...refused.problems, ...spare.problems],
      wireguardWorks: deviceFailures.length === 0 || (await this.#isLinkUsable(plan)),
      addressChanged: this.#trackExternalAddress(discovered.external),
      lostAddresses: this.#trackAddresses(addressesOf(facts.links)),
      replanInMs: isOutdated ? 0 : this.#peerGracePeriod.nextExpiryInMs(clock.elapsed()),
    };
  }

  /** Lets failover probes and claims be handled between two long steps. */
  async #yieldIfLarge(): Promise<void> {
    if (this.#deps.nodes.items().size >= LARGE_MESH_NODES) await setImmediate();
  }

  /**
   * With `--create-interface=false` the link may already be in use, for example by a bastion, and the first
   * apply would replace its key and peers.
   */
  #checkLinkOwner(device: DeviceStatus | undefined): void {
    const { createInterface, interface: name } = this.#options;
    const key = device?.privateKey;
    if (createInterface || key === undefined || key.equals(this.#deps.privateKey.clamped())) return;
    throw new HostError(
      `cannot use ${name}: it has a different private key and may be in use; give kg an empty link, ` +
        `or remove the key with "wg set ${name} private-key /dev/null"`,
    );
  }

  /** A device can work although one peer could not be configured. A follower's link is down by design. */
  async #isLinkUsable({ topology, state }: Plan): Promise<boolean> {
    const { mesh } = await this.#deps.host.read();
    if (mesh === undefined) return false;
    const hasPeers = mesh.device.peers.length > 0 || state.mesh?.device.peers.length === 0;
    return (mesh.up && hasPeers) || !hasTunnels(topology);
  }

  /** Returns whether it changed. Losing the address and getting the same one back is not a change. */
  #trackExternalAddress(address: Address | undefined): boolean {
    if (address === undefined) return false;
    const previous = this.#lastExternalAddress;
    this.#lastExternalAddress = address;
    return previous !== undefined && previous.text !== address.text;
  }

  /** Returns the addresses that are gone. */
  #trackAddresses(addresses: readonly Address[]): readonly Address[] {
    const current = new Set(addresses.map(({ text }) => text));
    const lost = this.#lastAddresses.filter(({ text }) => !current.has(text));
    this.#lastAddresses = addresses;
    return lost;
  }

  #describeHost({ facts, discovered, device }: ObservedHost): OwnHost {
    const { publicKey, privateKey, apiServer } = this.#deps;
    const { interface: meshLink } = this.#options;
    const isOwnLink = (name: string) => [meshLink, IPIP_LINK, VXLAN_LINK].includes(name);
    const otherLinks = facts.links.filter(({ name }) => !isOwnLink(name));
    const { isCniLink } = overlayOf(this.#options.mesh);
    const privateLink = facts.links.find(({ name }) => name === discovered.privateLink);
    const { internalIP } = discovered;
    return {
      publicKey,
      privateKey,
      ...describeMtus(facts, this.#options, this.#deps.host),
      learned: this.#deps.tunnels.learned,
      deviceEndpoints: (device?.peers ?? []).flatMap(({ endpoint }) => (endpoint ? [endpoint.address] : [])),
      addresses: addressesOf(otherLinks),
      location: privateLink && internalIP && { address: internalIP.address, mtu: privateLink.mtu },
      connected: otherLinks.flatMap(({ name, addresses }) =>
        isCniLink(name) ? [] : addresses.map(networkOf),
      ),
      ...describeForeignRouting(facts.foreign, facts.links, (name) => isOwnLink(name) || isCniLink(name)),
      links: facts.links,
      family: facts.defaultRoute?.family,
      gateway: facts.defaultRoute?.gateway,
      apiServer: apiServer(),
      apiServerPorts: this.#deps.apiServerPorts,
      unavailable: this.#dualStack.unavailable,
    };
  }
}

/**
 * Keeps the status from reporting a write that did not happen. If the firewall fails, the host driver skips
 * the CNI file without reporting a failure for it.
 */
function withoutFailedWrites(changes: HostChanges, failures: readonly ApplyFailure[]): HostChanges {
  if (failures.some(({ part, subject }) => part === "firewall" && subject !== "read")) {
    return { ...changes, firewall: undefined, cni: undefined };
  }
  return failures.some(({ part }) => part === "cni") ? { ...changes, cni: undefined } : changes;
}

function addressesOf(links: HostFacts["links"]): readonly Address[] {
  return links.flatMap((link) => link.addresses.map(({ address }) => address));
}

/** `HostState` also describes desired state, so its type lacks the handshake times that a read returns. */
function deviceStatusOf({ mesh }: HostState): DeviceStatus | undefined {
  return mesh !== undefined && isStatus(mesh.device) ? mesh.device : undefined;
}

function isStatus(device: NonNullable<HostState["mesh"]>["device"]): device is DeviceStatus {
  return device.peers.every((peer) => "latestHandshake" in peer);
}
