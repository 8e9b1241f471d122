/**
 * What a resync does around the writer's steps: it observes the host, collects the planner's input, and judges what
 * failed. Each resync reads the whole host again, so the next one repairs whatever a failed one left behind.
 */
import type { Liveness } from "../health/index.ts";
import { type Address, networkOf } from "../ip/index.ts";
import type { ApplyFailure, HostFacts } from "../linux/index.ts";
import {
  type AgentPlan,
  apiServerAttempt,
  type DiscoveredAddresses,
  describeForeignRouting,
  type HostChanges,
  type HostState,
  hasTunnels,
  hostProblem,
  hostRoutesTo,
  IPIP_LINK,
  NO_CHANGES,
  type NodeObject,
  type OwnAgentInfo,
  type OwnHost,
  overlayOf,
  type Plan,
  type PlanInput,
  type Problem,
  planAgent,
  type Route,
  removeApiServerRoutes,
  type Steps,
  VXLAN_LINK,
  type VxlanTrials,
} from "../mesh/index.ts";
import type { DeviceStatus } from "../wireguard/index.ts";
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
import { isDeviceFailure, type Resync } from "./writer.ts";

export interface ObservedHost {
  /** Unix seconds. */
  readonly now: number;
  readonly facts: HostFacts;
  readonly discovered: DiscoveredAddresses;
  readonly state: HostState;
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
  /** Called in the step that reads the cached Nodes, so that both describe the same moment. */
  readonly liveness: () => Liveness;
  readonly vxlanTrials: VxlanTrials;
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
  async observe(localNode: NodeObject, resync: Resync): Promise<ObservedHost> {
    const { host, clock } = this.#deps;
    const now = Math.floor(clock.now() / 1000);
    const facts = await host.facts();
    const discovered = this.#addressSelector.select(localNode, facts);
    host.setPrivateLink(discovered.privateLink);
    await resync.pause();
    const readAt = clock.elapsed();
    const state = await host.read();
    await resync.pause();
    const device = deviceStatusOf(state);
    this.#checkLinkOwner(device);
    this.#deps.tunnels.observe(device, readAt);
    const blocked = await this.#blockList.planInput(localNode, state);
    await resync.pause();
    return { now, facts, discovered, state, blocked };
  }

  *plan(observed: ObservedHost, view: ClusterView, resync: Resync): Steps<AgentPlan> {
    const { localNode, agent, lastContact, liveness, vxlanTrials, claims, detours, proxiedServers } = view;
    const { nodes, peers, acceptance, publicKey, resolve, apiServer, clock } = this.#deps;
    const { hostname, mesh } = this.#options;
    const { now, facts, discovered, state } = observed;
    const lastContactSeconds = Math.floor(lastContact / 1000);
    const servers = [...apiServer(), ...proxiedServers];
    const isSilent = apiServerAttempt(now - lastContactSeconds) > 0;
    const serverRoutes = hostRoutesTo(state, servers);
    if (!isSilent) this.#contactBypassedMesh = serverRoutes.length === 0;
    const uses = { forIPv6: hostNeedsVxlan(localNode, discovered, mesh), forAll: this.#options.vxlan };
    const planned = yield* planAgent(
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
            ...expiryProblems(state, hostname),
            // In add-on mode, the other CNI's file is meant to win.
            ...(mesh.compatibility === "none" ? cniFileProblems(facts, hostname) : []),
          ],
        },
        liveness: liveness(),
        claims,
        apiServerLastContact: lastContactSeconds,
        resolve,
      },
      {
        publicKey,
        agent: { ...agent, vxlan: this.#dualStack.vxlanSupport(localNode, uses, vxlanTrials) },
        discovered,
        cniCompatibilityIP: overlayOf(mesh).announcedAddress(facts.links),
        lastContactBypassedMesh: this.#contactBypassedMesh,
      },
      resync.plan,
    );
    const { plan } = planned;
    const suspended = this.#suspendedRoutes;
    for (const route of serverRoutes) suspended.set(route.destination.text, route);
    for (const { destination } of hostRoutesTo(plan.state, servers)) suspended.delete(destination.text);
    if (!isSilent) suspended.clear();
    return planned;
  }

  /** For a host whose Node is gone. The others have dropped its key, and its kubelet must be able to register again. */
  async bypassSilentApiServer(proxied: readonly Address[]): Promise<HostChanges | undefined> {
    const { host, nodes, apiServer, clock } = this.#deps;
    if (apiServerAttempt((clock.now() - (nodes.lastContactAt ?? clock.now())) / 1000) === 0) return undefined;
    const state = await host.read();
    for (const route of hostRoutesTo(state, [...apiServer(), ...proxied]))
      this.#suspendedRoutes.set(route.destination.text, route);
    return removeApiServerRoutes(state, apiServer(), proxied);
  }

  /** Write this before the agent exits. The next one can bypass these routes again, but could not recreate them. */
  restoreApiServerRoutes(): HostChanges {
    return { ...NO_CHANGES, setRoutes: [...this.#suspendedRoutes.values()] };
  }

  async apply(plan: Plan, observed: ObservedHost, resync: Resync): Promise<ApplyResult> {
    const { host, clock } = this.#deps;
    const { state, facts, discovered } = observed;
    this.#dualStack.enableForwarding(host, plan);
    const { changes, failures } = await resync.write(observed);
    const isOutdated = this.#dualStack.record(failures);
    await this.#blockList.save(plan);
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
    resync.confirm({
      hasWholePlan: messages.length === 0 && spare.failures.size === 0,
      hasAllRoutes:
        messages.length === 0 && refused.problems.every(({ reason }) => reason !== "route-refused"),
    });
    return {
      changes: changes && withoutFailedWrites(changes, failures),
      failures: messages,
      problems: [...this.#blockList.problems, ...refused.problems, ...spare.problems],
      wireguardWorks: !failures.some(isDeviceFailure) || (await this.#isLinkUsable(plan)),
      addressChanged: this.#trackExternalAddress(discovered.external),
      lostAddresses: this.#trackAddresses(addressesOf(facts.links)),
      replanInMs: isOutdated ? 0 : this.#peerGracePeriod.nextExpiryInMs(clock.elapsed()),
    };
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

  #describeHost({ facts, discovered, state }: ObservedHost): OwnHost {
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
      deviceEndpoints: (state.mesh?.device.peers ?? []).flatMap(({ endpoint }) => endpoint?.address ?? []),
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
      lostGateways: this.#deps.lostGateways?.(),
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

function expiryProblems({ firewall }: HostState, hostname: string): Problem[] {
  const message = "the kernel or nft rejected the rule that ends a Peer's access on time";
  return firewall?.lacksTime ? [hostProblem(hostname, "expiry-unsupported", message)] : [];
}

function cniFileProblems({ earlierCniFile }: HostFacts, hostname: string): Problem[] {
  const message = `${earlierCniFile} sorts before the agent's CNI file, so new pods join that network instead`;
  return earlierCniFile === undefined ? [] : [hostProblem(hostname, "cni-file-shadowed", message)];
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
