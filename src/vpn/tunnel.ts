/** Keeps the client's link in line with the mesh: observe, plan, diff, apply, report. */
import type { InterfaceAddress, Prefix } from "../ip/index.ts";
import type { ClientLink, ClientState } from "../linux/client/index.ts";
import {
  diffHost,
  type HostState,
  isEmptyChange,
  MAIN_TABLE,
  type PeerPlan,
  type PlanInput,
  peerFacts,
  planPeer,
} from "../mesh/index.ts";
import { type Clock, errorMessage, exponentialBackoff, WorkQueue } from "../runtime/index.ts";
import { type AppliedDevice, type PublicKey, type SecretKey, toAppliedDevice } from "../wireguard/index.ts";
import type { ApiServerAddresses } from "./api-server.ts";
import type { GatewayAnnotation } from "./gateways.ts";
import { HandshakeTracker } from "./handshakes.ts";
import { ownAddresses } from "./identity.ts";
import { endpointsOf, type Leader, planTunnel, type TunnelPlan } from "./plan.ts";
import { type Report, VpnError, warnOfNew } from "./report.ts";

export interface TunnelOptions {
  readonly peer: string;
  readonly privateKey: SecretKey;
  readonly publicKey: PublicKey;
  readonly requested: InterfaceAddress | undefined;
  /** Whether the link can have an IPv6 address. */
  readonly ipv6: boolean;
  readonly extraPrefixes: readonly Prefix[];
  readonly dnsPrefixes: readonly Prefix[];
  /** 0 lets the device choose. */
  readonly listenPort: number;
  readonly mtu: number;
  readonly resyncMs: number;
  readonly link: ClientLink;
  /** Restores the settings that a new link lacks. */
  readonly configureLink: () => Promise<void>;
  readonly apiServer: ApiServerAddresses;
  /** Connections from these addresses are dead, which TCP would take long to notice. */
  readonly onAddressesLost: (addresses: readonly string[]) => void;
  /** Names the gateways on the Peer. The tunnel follows when the watch delivers the change, as the nodes do. */
  readonly gateways: Pick<GatewayAnnotation, "write">;
  readonly clock: Clock;
  readonly report: Report;
}

/** WireGuard has no events, so handshakes are polled: quickly while one is expected. */
const POLL_MS = { waiting: 200, settled: 5_000 };

/** Problems that `planTunnel` reports in its own words. */
const OMISSIONS = ["route-to-endpoint", "peer-without-family"];

type Job = "link" | "handshakes" | "api-server" | "gateways";

export class Tunnel {
  readonly #options: TunnelOptions;
  readonly #queue: WorkQueue<Job>;
  readonly #handshakes = new HandshakeTracker();
  readonly #warn: (warnings: readonly string[]) => void;
  #input: PlanInput | undefined;
  /** The last plan in which the Peer was usable. */
  #mesh: PeerPlan | undefined;
  #applied: AppliedDevice | undefined;
  #leaders: readonly Leader[] = [];
  #localAddresses: readonly string[] | undefined;
  #lastFailure: string | undefined;

  constructor(options: TunnelOptions) {
    const { clock, report } = options;
    this.#options = options;
    this.#warn = warnOfNew(report);
    this.#queue = new WorkQueue<Job>({
      clock,
      debounce: { quietMs: 20, maxMs: 200 },
      retryPolicy: () => exponentialBackoff({ initialMs: 500, maxMs: 5_000, random: Math.random }),
      reconcile: (job, signal) => {
        if (job === "link") return this.#reconcile(signal);
        if (job === "gateways") return this.#nameGateways(signal);
        return job === "handshakes" ? this.#checkHandshakes(signal) : this.#resolveApiServer();
      },
      onFailure: (error, _retryInMs, job) => {
        const message = `${errorMessage(error)}; retrying`;
        const isNew = job === "link" && message !== this.#lastFailure;
        report(isNew ? "error" : "debug", message);
        if (isNew) this.#lastFailure = message;
      },
    });
  }

  async start(): Promise<void> {
    this.#options.link.watch(() => this.#queue.add("link"));
    await this.#resolveApiServer();
    this.#queue.start();
  }

  update(input: PlanInput): void {
    this.#input = input;
    this.#queue.add("link");
  }

  /** Leaves the link as it is. */
  stop(): Promise<void> {
    return this.#queue.stop();
  }

  async #reconcile(signal: AbortSignal): Promise<void> {
    const { link, clock, report, extraPrefixes, dnsPrefixes, apiServer, requested, ipv6 } = this.#options;
    if (this.#input === undefined) return;
    this.#queue.addAfter(this.#options.resyncMs, "link");
    if (await link.ensure(signal)) {
      report("warn", `${link.name} disappeared, and was created again`);
      await this.#options.configureLink().catch((error) => report("error", errorMessage(error)));
    }
    const host = await link.read();
    const problems = this.#planMesh(this.#input, host);
    if (this.#mesh === undefined) return this.#warn(problems);

    const addresses = ownAddresses(this.#mesh.addresses, requested, ipv6);
    // A peer may have roamed away from its planned endpoint.
    const direct = [...apiServer.list(), ...endpointsOf(host.own.mesh?.device.peers ?? [])];
    const plan = planTunnel(this.#mesh, { ...host, addresses, extraPrefixes, dnsPrefixes, direct });
    if (plan.leaders.length === 0) problems.push("no node is ready; waiting for one. Run: kgctl doctor");
    this.#warn([...problems, ...plan.omissions]);

    const desired = this.#desiredState(plan, addresses);
    const changes = diffHost(desired, host.own, { now: clock.now() / 1_000, previous: this.#applied });
    const failures = isEmptyChange(changes) ? [] : await link.apply(changes, signal);
    this.#applied = toAppliedDevice(desired.mesh.device);
    this.#leaders = plan.leaders;
    if (!isEmptyChange(changes)) {
      report(
        "debug",
        `configured ${link.name} with ${plan.peers.length} peers and ${plan.routes.length} routes`,
      );
      this.#queue.add("handshakes");
      // Endpoints that this change removed no longer have to be routed around.
      if (changes.device !== undefined) this.#queue.addAfter(1_000, "link");
    }
    const moved = changes.device?.peers.filter((peer) => peer.kind === "update" && peer.endpoint) ?? [];
    await this.#contactAtPlannedEndpoint(
      moved.map(({ publicKey }) => publicKey),
      signal,
    );
    await this.#handleMove(host, signal);
    if (failures[0] !== undefined) throw new VpnError(failures[0].message);
    this.#lastFailure = undefined;
  }

  /** Returns warnings. A Peer that an administrator deleted is not created again. */
  #planMesh(input: PlanInput, { networks, family }: ClientState): string[] {
    const { peer: name, publicKey } = this.#options;
    const own = { ...input.own, publicKey, family, connected: networks.map(({ prefix }) => prefix) };
    const object = input.peers.find(({ metadata }) => metadata.name === name);
    const plan =
      object && peerFacts(object).facts.publicKey === publicKey && planPeer({ ...input, own }, name);
    if (!plan) return [`Peer ${name} was deleted or has another key now, so the nodes reject this machine`];
    if (plan.ready) this.#mesh = plan;
    this.#queue.addAfter(0, "gateways");
    return plan.problems
      .filter(
        ({ object, reason }) => object.kind === "Peer" && object.name === name && !OMISSIONS.includes(reason),
      )
      .map(({ message }) => `Peer ${name}: ${message}`);
  }

  #desiredState({ peers, routes }: TunnelPlan, addresses: readonly InterfaceAddress[]) {
    const { privateKey, listenPort, mtu } = this.#options;
    return {
      mesh: { up: true, mtu, addresses, device: { privateKey, listenPort, peers } },
      routes: routes.map(({ destination }) => {
        return { kind: "unicast", link: "mesh", destination, table: MAIN_TABLE, metric: 0 } as const;
      }),
      rules: [],
    } satisfies HostState;
  }

  /** After a move to another network, the leaders would send to the old address until the next keepalive. */
  async #handleMove({ localAddresses }: ClientState, signal: AbortSignal): Promise<void> {
    const current = localAddresses.map(({ text }) => text);
    const previous = this.#localAddresses ?? current;
    this.#localAddresses = current;
    if (previous.join() === current.join()) return;
    this.#options.onAddressesLost(previous.filter((text) => !current.includes(text)));
    const keys = this.#leaders.map(({ publicKey }) => publicKey);
    await this.#options.link.device.announce(keys, signal);
  }

  async #checkHandshakes(signal: AbortSignal): Promise<void> {
    const { link, clock, report } = this.#options;
    const device = await link.device.read();
    if (device === undefined) return this.#queue.add("link");
    const found = this.#handshakes.check(this.#leaders, device, clock.now() / 1_000, clock.elapsed());
    if (found.success !== undefined) report("info", found.success);
    for (const warning of found.warnings) report("warn", warning);
    if (found.retry.length > 0) await link.device.renew(found.retry, signal);
    await this.#contactAtPlannedEndpoint(found.stranded, signal);
    this.#queue.addAfter(found.isWaiting ? POLL_MS.waiting : POLL_MS.settled, "handshakes");
  }

  /** The packet also opens this machine's NAT for packets from that endpoint. */
  async #contactAtPlannedEndpoint(leaders: readonly PublicKey[], signal: AbortSignal): Promise<void> {
    for (const { publicKey, endpoint } of this.#applied?.peers ?? [])
      if (endpoint !== undefined && leaders.includes(publicKey))
        await this.#options.link.device.move({ publicKey, endpoint, hasSession: true }, signal);
  }

  async #nameGateways(signal: AbortSignal): Promise<void> {
    const { peer, publicKey, gateways } = this.#options;
    const object = this.#input?.peers.find(({ metadata }) => metadata.name === peer);
    if (object === undefined || this.#mesh === undefined) return;
    const { facts } = peerFacts(object);
    const wanted = this.#mesh.wantedGateways;
    if (facts.publicKey === publicKey && facts.gateways.join() !== wanted.join())
      await gateways.write(wanted, signal);
  }

  async #resolveApiServer(): Promise<void> {
    await this.#options.apiServer.refresh();
    this.#queue.addAfter(this.#options.resyncMs, "api-server");
  }
}
