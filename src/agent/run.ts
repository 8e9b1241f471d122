/** Wires the agent to the real host and API server. */
import { getServers, lookup } from "node:dns/promises";
import { join } from "node:path";
import { parseAddress } from "../ip/index.ts";
import {
  countAccessPackets,
  createCniFile,
  createConnectionReader,
  createDeviceDriver,
  createFirewallDriver,
  createHost,
  createIptables,
  createProber,
  hostInspector,
  LinkRoles,
  loadOrCreateKey,
} from "../linux/index.ts";
import { overlayOf, relayBlocks } from "../mesh/index.ts";
import { every, type Resources, stopSignal, systemClock, withResources } from "../runtime/index.ts";
import { createLogger, type Logger, parseListen } from "../telemetry/index.ts";
import { Agent } from "./agent.ts";
import { connectKubernetes } from "./cluster/kubernetes.ts";
import { startVoucher } from "./cluster/voucher.ts";
import { GatewayWatch } from "./failover/gateway-watch.ts";
import type { FailoverRunner } from "./failover/runner.ts";
import { startFailover } from "./failover/start.ts";
import { hostnameAddresses } from "./host/addresses.ts";
import { stateFiles, watchReleaseFile } from "./host/block-list.ts";
import { ForwardRules } from "./host/forward-rules.ts";
import { ForwardWatch } from "./host/forward-watch.ts";
import { KiloLeftovers } from "./host/kilo-leftovers.ts";
import { lockLink, requireRoot } from "./host/preconditions.ts";
import { createResolver } from "./host/resolver.ts";
import { applyBootBlock, awaitFirstContact } from "./host/startup.ts";
import { Takeover } from "./host/takeover.ts";
import type { AgentOptions } from "./options.ts";
import { checkHost } from "./probe/host-checks.ts";
import { MtuMonitor } from "./probe/mtu-monitor.ts";
import { PathMonitor } from "./probe/path-monitor.ts";
import { ownPodCandidates, podTargets } from "./probe/pod-targets.ts";
import { ProbeRounds } from "./probe/rounds.ts";
import { DirectProber } from "./relay/direct-prober.ts";
import { RelayMonitor } from "./relay/monitor.ts";
import { graphPage } from "./status/graph.ts";
import { LiveReader } from "./status/live.ts";
import { statusLogger } from "./status/log.ts";
import { createAgentMetrics, statusMetrics } from "./status/metrics.ts";
import { agentRoutes, serveAgent } from "./status/pages.ts";
import { ProblemEvents } from "./status/problem-events.ts";
import { TunnelMonitor } from "./wireguard/tunnel-monitor.ts";

/** How often expired DNS answers are looked for, so that a change is noticed between reconciles. */
const DNS_REFRESH_MS = 1_000;

/** At most 12 Mbit/s at the default MTU. A round on a healthy mesh sends about 100 packets in all. */
const PROBE_PACKETS_PER_SECOND = 1_000;

const clock = systemClock;

/**
 * Runs the agent until SIGTERM or SIGINT, and returns the exit code. The data plane and the annotations stay
 * in place; `kg clean-up` removes them.
 * @throws HostError, KeyFileError, MissingToolError, DeviceError, AddonError, ConfigError, ListenError or
 * NoContactError if it cannot start
 */
export async function runAgent(options: AgentOptions, version: string): Promise<number> {
  const log = createLogger({ level: options.logLevel });
  return withResources(log, async (resources) => {
    const dependencies = await start(options, version, log, resources);
    const shutdown = new AbortController();
    const stopped = stopSignal();
    const contact = awaitFirstContact(dependencies, shutdown.signal);
    resources.push(async () => {
      shutdown.abort();
      await Promise.allSettled([contact]);
    });
    const signal = await Promise.race([stopped, contact.then(() => stopped)]);
    log.info("stopping; the data plane is left in place", { signal });
    return 0;
  });
}

/** The private key is created after everything else that can fail, so that a failed start leaves nothing. */
async function start(options: AgentOptions, version: string, log: Logger, resources: Resources) {
  const { hostname, stateFolder } = options;
  requireRoot("run the agent");
  resources.push(await lockLink(options.interface));
  const metrics = createAgentMetrics();
  let agent: Agent | undefined;
  let failover: FailoverRunner | undefined;
  let relays: RelayMonitor | undefined;
  const kubernetes = connectKubernetes(options, log.component("kube"), {
    onNode: (change) => {
      failover?.handleNodeEvent(change);
      agent?.handleNodeEvent(change);
    },
    onChange: (reason, peer) => (peer ? agent?.handlePeerChange(peer) : agent?.requestReconcile(reason)),
    onConnected: () => agent?.handleWatchConnected(),
    onFailed: () => agent?.handleWatchFailed(),
  });
  resources.push(() => kubernetes.stop());
  const { host, device, links } = await connectHost(options, log, resources);
  const forwardWatch = new ForwardWatch({ host, log, metrics, clock });
  resources.push(() => forwardWatch.stop());
  const iptables = createIptables();
  const forwardRules = new ForwardRules(options, {
    iptables,
    onChange: () => forwardWatch.recheck(),
    clock,
    log,
  });
  if (options.iptablesForwardRules) {
    resources.push(
      host.watchForwarding(() => {
        forwardRules.invalidate();
        agent?.requestReconcile("foreign firewall");
      }),
    );
  }
  const shutdown = new AbortController();
  resources.push(() => shutdown.abort());
  const proberOptions = { clock, packetsPerSecond: PROBE_PACKETS_PER_SECOND, meshLink: options.interface };
  const prober = createProber(proberOptions);
  // With a budget of their own, MTU searches and echoes to stale nodes cannot delay the probes that decide a failover.
  const backgroundProber = createProber(proberOptions);
  const tunnels = new TunnelMonitor({
    host,
    device,
    relayBlocks: relayBlocks(options.mesh.subnet),
    onPoll: () => relays?.update(),
    metrics,
    clock,
    log,
  });
  const mtus = new MtuMonitor(options, {
    plan: () => agent?.planSummary,
    prober: backgroundProber,
    tunnels,
    host,
    onChange: () => agent?.requestReconcile("path MTU"),
    log: log.component("paths"),
    clock,
  });
  resources.push(() => mtus.stop());
  const { port } = parseListen(options.listen);
  const paths = new PathMonitor(
    { probePaths: options.probePaths, port },
    {
      plan: () => agent?.planSummary,
      prober,
      tunnels,
      onPeers: (peers) => mtus.handlePeers(peers),
      onSilence: (publicKey) => relays?.suspect(publicKey),
      metrics,
      log: log.component("paths"),
      clock,
    },
  );
  resources.push(paths.start());
  const live = new LiveReader(options, {
    tunnels,
    wireguard: device.kind,
    plan: () => agent?.planSummary,
    api: () => kubernetes.status(),
    forwarding: () => forwardWatch.status,
    paths: () => paths.status,
    failover: () => failover?.status,
    countAccessPackets,
    metrics,
    clock,
  });
  const rounds = new ProbeRounds({ node: hostname, prober, port, clock, signal: shutdown.signal });
  const routes = agentRoutes({
    status: () => agent?.status,
    live,
    probe: () => {
      const [plan, summary] = [agent?.plan, agent?.planSummary];
      if (plan === undefined || summary === undefined) return undefined;
      return rounds.run(summary.probes, {
        check: () => checkHost(agent?.plan ?? plan, links, hostInspector, agent?.unchangedForMs),
        podCandidates: () => ownPodCandidates(summary, hostInspector.neighbours()),
      });
    },
    pingPods: (addresses) => agent?.planSummary && rounds.pingPods(podTargets(agent.planSummary, addresses)),
    graph: graphPage(() => agent?.planSummary?.topology, shutdown.signal),
  });
  resources.push(await serveAgent(options.listen, routes, log));
  const { privateKey, publicKey, created } = await loadOrCreateKey(join(stateFolder, "key"));
  if (created) log.info("generated a private key", { folder: stateFolder, publicKey });
  const { nodes, peers, client, serverHost } = kubernetes;
  const leftovers = new KiloLeftovers(options, {
    host,
    iptables,
    objects: async () => ({ nodes: [...nodes.items().values()], peers: [...peers.items().values()] }),
    isListening: true,
  });
  const files = stateFiles(stateFolder);
  const addressesIn = (texts: readonly string[]) => texts.flatMap((text) => parseAddress(text) ?? []);
  await applyBootBlock({
    host,
    files,
    options: options.mesh,
    apiServer: addressesIn([serverHost ?? ""]),
    apiServerPorts: kubernetes.serverPorts,
    nameServers: addressesIn(getServers()),
    connections: createConnectionReader(),
    hasKiloRoutes: () => leftovers.hasRoutes(),
    log,
  });

  const resolver = createResolver({
    lookup: lookUpAll,
    now: clock.elapsed,
    onChange: (name) => agent?.requestReconcile(`name ${name}`),
    onFailure: (name, error) => {
      const subject = name === serverHost ? "the API server's name" : "an endpoint's name";
      log.warn(`cannot resolve ${subject}; using its last known address`, { name, error });
    },
  });
  resources.push(every(clock, DNS_REFRESH_MS, () => resolver.refresh()));
  const events = new ProblemEvents({
    client,
    nodes,
    peers,
    hostname,
    metrics,
    clock,
    log: log.component("events"),
  });
  resources.push(() => events.stop());
  const apiServer = () => {
    if (serverHost === undefined) return [];
    const address = parseAddress(serverHost);
    return address === undefined ? resolver.resolve(serverHost) : [address];
  };
  const gateways = new GatewayWatch({
    topology: () => agent?.topology,
    privateLink: () => agent?.planSummary?.host.privateLink,
    nodes,
    prober: backgroundProber,
    closedPort: options.failoverPort,
    clock,
    onChange: () => agent?.requestReconcile("state of a gateway"),
  });
  resources.push(gateways.start());

  agent = new Agent(options, {
    nodes,
    peers,
    acceptance: kubernetes.acceptance,
    patchLocalNode: kubernetes.patchLocalNode,
    closeConnectionsFrom: kubernetes.closeConnectionsFrom,
    apiServer,
    apiServerPorts: kubernetes.serverPorts,
    host,
    connections: createConnectionReader(),
    prober: backgroundProber,
    stateFiles: files,
    tunnels,
    applyForwardRules: (plan) => forwardRules.apply(plan),
    checkForwarding: (packets) => forwardWatch.update(packets),
    discoveredMtus: (routes) => mtus.limits(routes),
    lostGateways: () => gateways.lost,
    takeover: new Takeover({
      hostname,
      leftovers,
      hasForwardRules: options.iptablesForwardRules,
      clock,
      log,
    }),
    resolve: (name) => resolver.resolve(name),
    hostnameAddresses: await hostnameAddresses(hostname, lookUpAll, clock),
    privateKey,
    publicKey,
    version,
    subscribers: [statusMetrics(metrics), statusLogger(log), events.subscriber],
    clock,
    log,
    metrics,
  });
  failover = await startFailover(
    options,
    {
      agent,
      nodes,
      client,
      prober,
      gateways,
      self: { name: hostname, privateKey, publicKey },
      forwarding: () => forwardWatch.status,
      metrics,
      clock,
      log: log.component("failover"),
    },
    resources,
  );
  const relayDependencies = { clock, log: log.component("relay") };
  relays = new RelayMonitor({
    ...relayDependencies,
    topology: () => agent.topology,
    tunnels,
    prober: backgroundProber,
    direct: new DirectProber({ privateKey, publicKey }, relayDependencies),
    port,
    metrics,
  });
  resources.push(() => relays.stop());
  resources.push(
    startVoucher({
      hostname,
      port: options.failoverPort,
      nodes,
      prober,
      clock,
      topology: () => agent.topology,
      privateLink: () => agent.planSummary?.host.privateLink,
      leaderForwards: () => failover?.leaderForwards ?? false,
      onChange: (tags) => agent.setVouches(tags),
    }),
  );
  log.info("starting", { version, hostname, wireguard: device.kind });
  resources.push(watchReleaseFile(stateFolder, () => agent?.requestReconcile("release request")));
  kubernetes.start();
  agent.start();
  resources.push(() => agent.stop());
  return { nodes, host, apiServer, proxiedServers: () => agent.proxiedServers, log, clock };
}

async function connectHost(options: AgentOptions, log: Logger, resources: Resources) {
  const links = new LinkRoles({ mesh: options.interface, tunnel: overlayOf(options.mesh).link });
  const onWarning = (message: string) => log.warn(message);
  const device = await createDeviceDriver({
    name: options.interface,
    mode: options.wireguard,
    create: options.createInterface,
    onWarning,
  });
  resources.push(() => device.close());
  const firewall = createFirewallDriver({ links, onWarning });
  resources.push(() => firewall.close());
  const { cniPath: path, stateFolder } = options;
  const cni = options.mesh.cni
    ? createCniFile({ path, stateFolder, bandwidth: options.cniBandwidth })
    : undefined;
  const host = createHost({ links, device, firewall, cni });
  resources.push(() => host.close());
  return { host, device, links };
}

async function lookUpAll(name: string): Promise<string[]> {
  return (await lookup(name, { all: true, verbatim: true })).map(({ address }) => address);
}
