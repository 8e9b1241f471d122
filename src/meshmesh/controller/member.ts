/** This cluster as a member of the mesh: its registry, its gossip, and their stored state. */
import { randomBytes } from "node:crypto";
import { isIP } from "node:net";
import { keyId } from "../../gossip/wire/index.ts";
import { errorMessage } from "../../runtime/index.ts";
import { watchAddress } from "../cilium/index.ts";
import { type Gossip, type GossipAddress, startGossip } from "../gossip/index.ts";
import { type ClusterFacts, NAME, type Problem, type PublicKey, type TrustClaims } from "../model/index.ts";
import { createRegistry, type Identity, type Registry } from "../records/index.ts";
import { type Absences, nextAbsenceChange, trackAbsences } from "./absences.ts";
import { decodeState, encodeState } from "./encoding.ts";
import type { Inputs } from "./inputs.ts";
import type { Dependencies } from "./settings.ts";

/** How long to wait after startup before reporting that the gossip Service has no address. */
const ADDRESS_GRACE_MS = 5_000;

export interface MemberOptions {
  readonly inputs: Inputs;
  readonly identity: Identity;
  readonly onChange: () => void;
  readonly onMessage: (from: PublicKey, body: unknown) => void;
}

export class Member {
  readonly registry: Registry;
  /** Undefined until there is a key and an address to advertise. */
  gossip: Gossip | undefined;
  absences: Absences;
  readonly #dependencies: Dependencies;
  readonly #options: MemberOptions;
  readonly #watch: ReturnType<typeof watchAddress> | undefined;
  readonly #seen = new Set<PublicKey>();
  readonly #createdAt: number;
  #gossipStartedAt: number | undefined;
  #allowList: Inputs["allowList"];
  #encoded: { readonly of: string; readonly state: ReturnType<typeof encodeState> } | undefined;

  /** @throws if the stored state cannot be used */
  constructor(dependencies: Dependencies, options: MemberOptions) {
    const { settings } = dependencies;
    const { inputs, identity, onChange } = options;
    const stored = inputs.state.object && decodeState(inputs.state.object);
    this.#dependencies = dependencies;
    this.#options = options;
    this.#createdAt = dependencies.clock.elapsed();
    this.#allowList = inputs.allowList;
    this.absences = stored?.absences ?? {};
    this.registry = createRegistry({
      identity,
      mesh: settings.meshName,
      stored: stored?.registry,
      allowList: inputs.allowList,
      hasSeeds: settings.gossip.seeds.length > 0,
    });
    const { advertiseAddress: name } = settings.gossip;
    if (name === undefined || !isIP(name)) {
      const target = name === undefined ? NAME : { name, port: dependencies.transport.port };
      this.#watch = watchAddress({ ...dependencies, onChange }, target);
    }
  }

  /** Applies the allow-list and the evictions, and starts or moves the gossip. */
  follow(): Problem[] {
    const { inputs } = this.#options;
    const { revision } = this.registry;
    if (inputs.allowList !== this.#allowList) this.registry.setAllowList(inputs.allowList);
    this.#allowList = inputs.allowList;
    const problems = inputs.requests.evict.flatMap((key) => this.#evict(key));
    if (this.registry.revision !== revision) this.gossip?.announce();

    const address = this.#address();
    if (address === undefined) {
      const { clock } = this.#dependencies;
      const isLate = clock.elapsed() - this.#createdAt >= ADDRESS_GRACE_MS;
      return [
        ...problems,
        ...(this.#watch?.problems() ?? []),
        ...(isLate ? [noAddress(this.#dependencies)] : []),
      ];
    }
    const advertise = { ip: address.ip, port: address.port };
    if (this.gossip === undefined) this.#startGossip(advertise);
    else this.gossip.setAdvertise(advertise);
    return problems;
  }

  /** Publishes a new record if the content has changed. Without facts, the last ones stay. */
  async publish(
    local: (ClusterFacts & { trust: TrustClaims }) | undefined,
    signal: AbortSignal,
  ): Promise<Problem[]> {
    const { clock, log } = this.#dependencies;
    const { inputs } = this.#options;
    // Leaving must work even if the current facts would make an invalid record.
    const known = inputs.requests.leave ? (this.registry.own ?? local) : (local ?? this.registry.own);
    if (known === undefined) return [];
    const address = this.#address();
    let prepared: Uint8Array | undefined;
    try {
      prepared = this.registry.prepare(
        {
          ...known,
          state: inputs.requests.leave ? "left" : "active",
          gossipAddress: address ? hostPort(address) : this.registry.own?.gossipAddress,
          gossipKeys: inputs.keyring?.map(keyId) ?? [],
        },
        clock.now(),
      );
    } catch (error) {
      const fix = "Correct that setting of Cilium, or the flag that overrides it.";
      return [{ code: "invalid-record", severity: "error", message: errorMessage(error), fix }];
    }
    if (prepared === undefined) return [];
    const registry = this.registry.toStored(prepared);
    await inputs.state.write(encodeState({ registry, absences: this.absences }), signal);
    this.registry.commit(prepared);
    log.info("published this cluster's record", { cluster: known.name, version: this.registry.own?.version });
    this.gossip?.announce();
    return [];
  }

  /** Updates `absences`, and returns in how many milliseconds to call it again, if at all. */
  trackAbsences(): number | undefined {
    const { clock, settings } = this.#dependencies;
    const reachable = this.gossip?.reachable() ?? new Set();
    const { own, clusters } = this.registry.view();
    // A cluster outside the mesh no longer gossips, so it cannot tell who is absent.
    const tracked = own === "left" || own === "evicted" ? [] : clusters;
    if (tracked.length === 0) this.#seen.clear();
    const keys = tracked.flatMap(({ record, admission }) => (admission === "accepted" ? [record.key] : []));
    for (const key of keys) if (reachable.has(key)) this.#seen.add(key);
    const input = {
      keys,
      reachable,
      seen: this.#seen,
      runningMs: this.#gossipStartedAt === undefined ? 0 : clock.elapsed() - this.#gossipStartedAt,
      expireAfterMs: settings.expireAfterMs,
      now: clock.now(),
    };
    this.absences = trackAbsences(this.absences, input);
    return this.gossip === undefined ? ADDRESS_GRACE_MS : nextAbsenceChange(this.absences, input);
  }

  /** Writes the state if it has changed, or if something else has reset the ConfigMap. */
  store(signal: AbortSignal): Promise<void> {
    const { registry, absences } = this;
    const of = JSON.stringify([registry.revision, absences]);
    if (this.#encoded?.of !== of)
      this.#encoded = { of, state: encodeState({ registry: registry.toStored(), absences }) };
    return this.#options.inputs.state.write(this.#encoded.state, signal);
  }

  async stop(): Promise<void> {
    await Promise.all([this.#watch?.stop(), this.gossip?.stop()]);
  }

  #evict(key: PublicKey): Problem[] {
    try {
      this.registry.evict(key);
      return [];
    } catch (error) {
      const fix = `Remove the key evict.${key} from the ConfigMap meshmesh-requests.`;
      return [{ code: "invalid-request", severity: "error", message: errorMessage(error), fix }];
    }
  }

  #address(): (GossipAddress & { readonly host: string }) | undefined {
    const { settings, transport } = this.#dependencies;
    const { advertiseAddress: ip, advertisePort } = settings.gossip;
    const address =
      this.#watch || ip === undefined ? this.#watch?.address() : { host: ip, ip, port: transport.port };
    return address && { ...address, port: advertisePort ?? address.port };
  }

  #startGossip(advertise: GossipAddress): void {
    const { settings, clock } = this.#dependencies;
    const { inputs } = this.#options;
    if (settings.gossip.keySecret !== undefined && inputs.keyring === undefined) return;
    this.#gossipStartedAt = clock.elapsed();
    this.gossip = startGossip({
      ...this.#dependencies,
      ...this.#options,
      registry: this.registry,
      clusterName: this.registry.own?.name,
      label: settings.meshName,
      keyring: () => inputs.keyring,
      advertise,
      seeds: settings.gossip.seeds,
      random: Math.random,
      randomBytes,
    });
  }
}

function hostPort({ host, port }: { readonly host: string; readonly port: number }): string {
  return host.includes(":") ? `[${host}]:${port}` : `${host}:${port}`;
}

function noAddress({ namespace, settings }: Dependencies): Problem {
  const wait = "wait for the load balancer, or set --gossip-advertise-addr.";
  const problem = { code: "no-gossip-address", severity: "error" } as const;
  const { advertiseAddress: name } = settings.gossip;
  if (name !== undefined)
    return {
      ...problem,
      message: `the advertised name ${name} does not resolve`,
      fix: "Create its DNS record, or correct --gossip-advertise-addr.",
    };
  return {
    ...problem,
    message: `the Service ${namespace}/${NAME} has no address that other clusters could use`,
    fix:
      settings.gossip.transport === "udp"
        ? `If the load balancer refuses TCP and UDP on one port, as on AWS, set the chart value gossip.transport=tcp. Otherwise ${wait}`
        : `The Service needs only TCP, so ${wait}`,
  };
}
