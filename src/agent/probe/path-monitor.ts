/** Runs the continuous path checks, and reports their result in the log, the metrics and the status. */
import { setMaxListeners } from "node:events";
import { ROUND_MS } from "../../health/index.ts";
import { NO_MESH_ROUTE, type PathProber } from "../../linux/index.ts";
import { type Clock, sleep } from "../../runtime/index.ts";
import { PATH_KINDS, type PathStatus } from "../../status/index.ts";
import type { Logger } from "../../telemetry/index.ts";
import type { PeerStatus, PublicKey } from "../../wireguard/index.ts";
import type { AgentMetrics } from "../status/metrics.ts";
import type { TunnelMonitor } from "../wireguard/tunnel-monitor.ts";
import { echoRequest } from "./addressing.ts";
import { type Check, type CheckedPlan, type CheckResult, type KeyedPath, PathChecks } from "./path-checks.ts";

/** Linux gives up on a neighbour after 3 s. Both timeouts together fit in one round. */
const ECHO_TIMEOUT_MS = 3_500;

/** Longer than the round trip of nearly any path. */
const OVERDUE_MS = 1_000;

/** Ends before the first retransmission, whose route would not be checked. */
const CONNECT_TIMEOUT_MS = 950;

/** Limits the status and the log when a node loses thousands of tunnels. */
const MAX_LISTED = 100;

export interface PathMonitorDependencies {
  readonly plan: () => CheckedPlan | undefined;
  readonly prober: PathProber;
  readonly tunnels: Pick<TunnelMonitor, "read" | "records">;
  /** Receives the peers of each reading, so that MTU discovery needs none of its own. */
  readonly onPeers?: ((peers: readonly PeerStatus[]) => void) | undefined;
  /** Called long before a path counts as broken, with the key of a tunnel whose probe is overdue. */
  readonly onSilence?: ((publicKey: PublicKey) => void) | undefined;
  readonly metrics: Pick<AgentMetrics, "brokenPaths">;
  readonly log: Logger;
  readonly clock: Clock;
}

export interface PathMonitorOptions {
  readonly probePaths: boolean;
  /** The agents' HTTP port. */
  readonly port: number;
}

export class PathMonitor {
  readonly #options: PathMonitorOptions;
  readonly #deps: PathMonitorDependencies;
  readonly #stop = new AbortController();
  #checks: PathChecks | undefined;
  #listed: readonly KeyedPath[] = [];
  #omitted = 0;
  #probesUnavailable: string | undefined;

  constructor(options: PathMonitorOptions, deps: PathMonitorDependencies) {
    this.#options = options;
    this.#deps = deps;
  }

  get status(): PathStatus {
    const { clock } = this.#deps;
    const offset = clock.now() - clock.elapsed();
    return {
      broken: this.#listed.map(({ key: _, ...path }) => ({
        ...path,
        since: Math.round(path.since + offset),
      })),
      omitted: this.#omitted,
      probesUnavailable: this.#probesUnavailable,
    };
  }

  /** Returns a function that stops the checks. */
  start(): () => void {
    for (const kind of PATH_KINDS) this.#deps.metrics.brokenPaths.set(0, { kind });
    // Every probe of a round listens to this signal.
    setMaxListeners(0, this.#stop.signal);
    void this.#run();
    return () => this.#stop.abort();
  }

  async #run(): Promise<void> {
    const { clock, log } = this.#deps;
    const { signal } = this.#stop;
    // Agents that start together must not initiate their handshakes together, which can cancel both.
    let pause = ROUND_MS * (0.5 + Math.random() / 2);
    for (;;) {
      await sleep(clock, pause, signal).catch(() => {});
      if (signal.aborted) return;
      const start = clock.elapsed();
      await this.#round(start).catch((error) => log.error("internal error while checking paths", { error }));
      pause = Math.max(0, start + ROUND_MS - clock.elapsed());
    }
  }

  async #round(start: number): Promise<void> {
    const plan = this.#deps.plan();
    if (plan === undefined) return;
    this.#checks ??= new PathChecks(plan);
    const checks = this.#checks;
    const canProbe = this.#canProbe();
    checks.setPlan(plan, canProbe);
    if (checks.isDeviceDue(start)) await this.#checkTunnels(plan, checks, start);
    this.#publish(checks);
    if (!canProbe) return;
    const due = checks.due(start);
    const silent = new Set(
      plan.topology.relays ? due.filter(({ probe, isPeer }) => probe.path === "tunnel" && !isPeer) : [],
    );
    const cancel = this.#deps.clock.after(OVERDUE_MS, () => {
      for (const { key } of silent) this.#deps.onSilence?.(key as PublicKey);
    });
    await Promise.all(
      due.map(async (check) => {
        const result = await this.#probe(check);
        if (result.outcome !== "lost") silent.delete(check);
        checks.record(check, result, start);
      }),
    ).finally(cancel);
    if (this.#listed.length > 0) this.#publish(checks);
  }

  #canProbe(): boolean {
    const { prober, log } = this.#deps;
    const { probePaths } = this.#options;
    const reason = probePaths ? prober.whyUnavailable() : "the agent runs with --probe-paths=false";
    if (reason !== undefined && this.#probesUnavailable === undefined) {
      const message = "not probing paths; only broken tunnels that have traffic are detected";
      log[probePaths ? "warn" : "info"](message, { reason });
    }
    this.#probesUnavailable = reason;
    return reason === undefined;
  }

  async #checkTunnels(plan: CheckedPlan, checks: PathChecks, start: number): Promise<void> {
    const { tunnels, onPeers } = this.#deps;
    // A standby may still serve Peers.
    if (!plan.topology.leader && plan.probes.peers.size === 0) return checks.recordTunnels(new Map(), start);
    const device = await tunnels.read().catch(() => undefined);
    checks.recordTunnels(device && tunnels.records, start);
    if (device !== undefined) onPeers?.(device.peers);
  }

  /** Hosts that filter ICMP are common, so a lost echo request is followed by a TCP connection attempt. */
  async #probe({ probe, isPeer }: Check): Promise<CheckResult> {
    const { prober } = this.#deps;
    const { signal } = this.#stop;
    const request = echoRequest(probe, ECHO_TIMEOUT_MS);
    const router = probe.path === "direct" ? prober.gatewayTo(probe.address)?.text : undefined;
    const echo = await prober.echo(request, signal);
    const error = echo.kind === "error" ? echo : undefined;
    // A host that rejects the probe has still received it.
    if (echo.kind === "reply" || error?.from?.text === probe.address.text)
      return { outcome: "answered", router };
    if (error?.code === NO_MESH_ROUTE) return { outcome: "no-route" };
    if (error?.code === "EHOSTUNREACH") return { outcome: "unreachable", router };
    const isBlocked = error?.code === "EPERM";
    // An error from a router has already shown that the path is broken.
    const connects =
      !isPeer &&
      (error === undefined || isBlocked) &&
      (await prober.connect({ ...request, port: this.#options.port, timeoutMs: CONNECT_TIMEOUT_MS }, signal));
    if (connects) return { outcome: "answered", router };
    return { outcome: isBlocked ? "blocked" : "lost", router };
  }

  #publish(checks: PathChecks): void {
    if (this.#stop.signal.aborted) return;
    const { metrics, log } = this.#deps;
    const { local, tunnels } = checks.broken();
    const listed = [...local, ...tunnels.slice(0, MAX_LISTED).map((key) => checks.tunnel(key))];
    for (const kind of PATH_KINDS) {
      const count = kind === "tunnel" ? tunnels.length : local.filter((path) => path.kind === kind).length;
      metrics.brokenPaths.set(count, { kind });
    }
    const before = new Map(this.#listed.map((path) => [path.key, path]));
    for (const path of listed) {
      const { key, cause, message, fix } = path;
      if (before.get(key)?.cause !== cause)
        log.warn("a path is broken", { ...subjectOf(path), cause, message, fix });
      before.delete(key);
    }
    for (const path of before.values()) {
      log.info(
        checks.works(path.key) ? "a path works again" : "a broken path is no longer tracked",
        subjectOf(path),
      );
    }
    this.#listed = listed;
    this.#omitted = Math.max(0, tunnels.length - MAX_LISTED);
  }
}

function subjectOf({ kind, to, via, family, address }: KeyedPath) {
  return { kind, to: `${to.kind}/${to.name}`, via, family, address };
}
