/** A simulated cluster on loopback: the embedded API server, and agents that answer through pods/portforward. */
import { once } from "node:events";
import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { createServer, type IncomingMessage } from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { WebSocketServer } from "ws";
import { evaluateLiveness } from "../../src/health/index.ts";
import { PORT_FORWARD_CHANNELS } from "../../src/kube/port-forward/index.ts";
import { clientKeyPair } from "../../src/lab/control-plane/certificates.ts";
import { kubeconfigText } from "../../src/lab/control-plane/control-plane.ts";
import { type ApiServer, makeCertificates, startApiServer } from "../../src/lab/control-plane/fake/index.ts";
import { agentPodName } from "../../src/lab/control-plane/objects.ts";
import { planInput, versionWithClaim } from "../../src/mesh/fixtures.test-kit.ts";
import { ANNOTATIONS, type NodeObject, type PeerObject, planHost } from "../../src/mesh/index.ts";
import { annotate, CheckIns, HISTORY } from "../agent/api-server.ts";
import { AGENT_VERSION, checkIn } from "../agent/nodes.ts";
import { SimulatedAgents } from "./agents.ts";
import { clusterObjects, identitiesOf, SHAPES, type Shape } from "./objects.ts";

/** The agents' default `--resync-period`. */
const CHECK_IN_SECONDS = 30;

/** As container runtimes send them. */
const MESSAGE_BYTES = 32 * 1024;

/** How long a real agent takes for a round of probes. */
const PROBE_MS = 2_000;

export interface SimulatedCluster {
  /** The path of the file. */
  readonly kubeconfig: string;
  /** This node has stopped checking in, and requests to its agent time out. */
  readonly silentNode: string;
  /** The leaders at its ends. */
  readonly brokenTunnel: readonly string[];
  /** The leaders of all segments at the start. */
  readonly leaders: readonly string[];
  /** Records a standby's claim on its Node, and returns its name. Undefined in a mesh without standbys. */
  failOver(): string | undefined;
  stop(): Promise<void>;
}

export async function startSimulatedCluster(shape: Shape): Promise<SimulatedCluster> {
  const folder = await mkdtemp(join(tmpdir(), "kilomesh-simulated-"));
  const certificates = await makeCertificates(folder, { clients: [{ name: "admin" }] });
  const kubeletSocket = join(folder, "kubelet");
  const server = await startApiServer({
    tls: { ...certificates.server, clientCa: certificates.ca },
    tokens: {},
    kubeletSocket,
    objects: clusterObjects(shape, unixSeconds()),
    historyLength: HISTORY,
    // On a busy machine, check-ins catch up in bursts, which must not end the watch.
    maxBuffered: Number.POSITIVE_INFINITY,
  });
  const kubeconfig = join(folder, "kubeconfig");
  await writeFile(
    kubeconfig,
    kubeconfigText(server.url, certificates.ca, clientKeyPair(certificates, "admin")),
  );

  const names = identitiesOf(shape).map(({ name }) => name);
  const silentNode = names.pop() ?? "";
  annotate(server, silentNode, checkIn(unixSeconds() - 3_600));
  const plan = planOf(server, shape);
  const { segments, subnet } = plan.topology;
  for (const { leader, tunnelAddress } of segments)
    annotate(server, leader.name, { [ANNOTATIONS.wireguardIP]: `${tunnelAddress.text}/${subnet.length}` });

  const agents = new SimulatedAgents(plan);
  const stopKubelet = await startKubelet(kubeletSocket, names, agents);
  const versions = new Map<string, string>();
  const checkInNode = (name = "") => annotate(server, name, checkIn(unixSeconds(), versions.get(name)));
  const checkIns = new CheckIns(names.length, (index) => checkInNode(names[index]));
  checkIns.every(CHECK_IN_SECONDS);
  return {
    kubeconfig,
    silentNode,
    brokenTunnel: agents.brokenTunnel,
    leaders: segments.map(({ leader }) => leader.name),
    failOver() {
      const claim = agents.failOver();
      if (claim === undefined) return undefined;
      versions.set(claim.name, versionWithClaim(AGENT_VERSION, claim.epoch, claim.location));
      checkInNode(claim.name);
      return claim.name;
    },
    async stop() {
      checkIns.stop();
      stopKubelet();
      await server.close();
      await rm(folder, { recursive: true });
    },
  };
}

/** For working on the dashboard. Runs until SIGINT or SIGTERM. */
export async function serveSimulatedCluster(name: string): Promise<void> {
  const shape = Object.entries(SHAPES).find(([key]) => key === name)?.[1];
  if (shape === undefined) throw new Error(`choose a shape from ${Object.keys(SHAPES).join(", ")}`);
  const cluster = await startSimulatedCluster(shape);
  console.log(`export KUBECONFIG=${cluster.kubeconfig}`);
  console.error(`${cluster.silentNode} is silent. The tunnel ${cluster.brokenTunnel.join(" - ")} is broken.`);
  console.error("Press Enter for a failover.");
  createInterface(process.stdin).on("line", () =>
    console.error(`new leader: ${cluster.failOver() ?? "none"}`),
  );
  for (const signal of ["SIGINT", "SIGTERM"])
    process.once(signal, () => cluster.stop().then(() => process.exit()));
}

function planOf(server: ApiServer, { granularity }: Shape) {
  const now = unixSeconds();
  const nodes = server.list("v1", "Node") as unknown as NodeObject[];
  const peers = server.list("kilo.squat.ai/v1alpha1", "Peer") as unknown as PeerObject[];
  return planHost(
    planInput("", { now, nodes, peers, liveness: evaluateLiveness({ now }), options: { granularity } }),
  );
}

/** Answers one request on each forwarded connection. Those to other nodes hang. Returns a function that stops it. */
async function startKubelet(path: string, nodes: readonly string[], agents: SimulatedAgents) {
  const nodeOfPod = new Map(nodes.map((name) => [agentPodName(name), name]));
  const webSockets = new WebSocketServer({ noServer: true });
  const server = createServer().on("upgrade", (request: IncomingMessage, connection, head) => {
    const [, pod = "", port] = /([^/]+)\?port=(\d+)$/.exec(request.url ?? "") ?? [];
    webSockets.handleUpgrade(request, connection, head, (socket) => {
      socket.on("error", () => socket.terminate());
      const node = nodeOfPod.get(pod);
      if (node === undefined) return;
      for (const channel of Object.values(PORT_FORWARD_CHANNELS))
        socket.send(Buffer.of(channel, Number(port) & 0xff, Number(port) >> 8));
      const respond = (body: string) => {
        const response = Buffer.from(`HTTP/1.1 200 OK\r\nContent-Length: ${body.length}\r\n\r\n${body}`);
        for (let start = 0; start < response.length; start += MESSAGE_BYTES) {
          const chunk = response.subarray(start, start + MESSAGE_BYTES);
          socket.send(Buffer.concat([Buffer.of(PORT_FORWARD_CHANNELS.data), chunk]));
        }
      };
      socket.once("message", (message: Buffer) => {
        if (message.includes("POST /probe")) setTimeout(() => respond(agents.probe(node)), PROBE_MS).unref();
        else respond(agents.status(node));
      });
    });
  });
  await once(server.listen(path), "listening");
  return () => {
    for (const socket of webSockets.clients) socket.terminate();
    server.close();
  };
}

function unixSeconds(): number {
  return Math.floor(Date.now() / 1_000);
}
