/** `lab demo`: builds a mesh, checks all paths, and keeps it running for experiments. */
import { type ApiObject, peerObject } from "../control-plane/objects.ts";
import { generateKeyPair } from "../hosts/peers/configuration.ts";
import { connectPeers } from "../hosts/peers/connect.ts";
import type { Lab } from "../lab.ts";
import {
  type CheckedPath,
  checkPathsTwice,
  describeFailures,
  pathsBetween,
  waitForPaths,
} from "../probes/paths.ts";
import { showFailover } from "./failover.ts";
import { type DemoOptions, runDemoLab, type Verdict } from "./lifecycle.ts";
import { showRelay } from "./relay.ts";
import { DEMO, DEMO_KG_FLAGS, DEMO_SUBNET } from "./scenario.ts";
import { superviseMesh } from "./supervise.ts";
import { agentLogs, withAgentLogs } from "./terminal/agent-logs.ts";
import { diagramOf, drawDiagram } from "./terminal/diagram.ts";
import { pathSummary, pathTable } from "./terminal/tables.ts";
import { type DemoTools, demoIntroduction, demoSuggestions } from "./text.ts";

/** Milliseconds to wait for paths. */
const PATH_TIMEOUT = 30_000;

export function runDemo(options: DemoOptions): Promise<boolean> {
  const show = async (lab: Lab, showOptions: DemoOptions): Promise<Verdict> => {
    const checked = await startAndCheck(lab, showOptions);
    const paths = { ok: checked.every((path) => path.result.ok), summary: pathSummary(checked) };
    if (!paths.ok || !(options.failover || options.relay)) return paths;
    const { ok, summary } = await (options.relay ? showRelay : showFailover)(lab, showOptions);
    return { ok, summary: `${paths.summary}, ${summary}` };
  };
  const introduction = demoIntroduction(DEMO);
  return runDemoLab({ scenario: DEMO, introduction, show, publish, suggestions, supervise }, options);
}

async function publish(lab: Lab): Promise<string> {
  await lab.publishAgents();
  return lab.controlPlane.kubeconfig;
}

function suggestions(lab: Lab, tools: DemoTools): string {
  const file = lab.state.write("phone.json", JSON.stringify(secondPeer(), undefined, 2));
  return demoSuggestions(lab, tools, file);
}

function supervise(lab: Lab, options: DemoOptions): Promise<string | undefined> {
  return superviseMesh(lab, { ...options, topologyFlags: DEMO_KG_FLAGS, subnet: DEMO_SUBNET });
}

/** A Peer for the user to add. Its private key is discarded, because no host in the lab uses it. */
function secondPeer(): ApiObject {
  const role = { kind: "peer", allowedIPs: ["10.5.0.2/32"], persistentKeepalive: 10 } as const;
  return peerObject("phone", role, generateKeyPair().publicKey);
}

async function startAndCheck(lab: Lab, options: DemoOptions): Promise<CheckedPath[]> {
  const { steps, signal, print } = options;
  steps.begin("starting kg and a pod on every node");
  const wireguard = options.wireguard === "kernel" ? ["--wireguard=kernel"] : ["--wireguard=userspace"];
  const [pods] = await Promise.all([
    withAgentLogs(lab, lab.addPodOnEveryNode(PATH_TIMEOUT, signal)),
    lab.startKg([...DEMO_KG_FLAGS, ...wireguard]),
  ]);
  steps.begin("configuring WireGuard on the laptop with `kg plan --peer laptop`");
  const laptops = await withAgentLogs(lab, connectPeers(lab, DEMO_KG_FLAGS, signal));

  steps.begin("waiting for paths");
  const nodes = await Promise.all(lab.nodes.map((node) => lab.hostPathEnd(node)));
  const paths = pathsBetween({ pods, nodes, peers: laptops });
  const progress = (ok: number, all: number): void => steps.note(`${ok}/${all}`);
  await waitForPaths(paths, { deadline: PATH_TIMEOUT, progress, signal });
  steps.begin("checking every path: ping, full-size ping, 1 MB over TCP");
  const checked = await checkPathsTwice(paths);
  signal.throwIfAborted();
  steps.end();

  const { items } = await lab.controlPlane.objects();
  const columns = [...pods, ...nodes, ...laptops].map((end) => end.name);
  print(`\n${drawDiagram(diagramOf(items, DEMO_SUBNET), options.width)}\n`);
  print(`Round-trip time in ms:\n\n${pathTable(checked, columns)}\n`);
  const failures = describeFailures(checked);
  if (failures !== "") print(`${agentLogs(lab.nodes)}\n\n${failures}`);
  print(`${pathSummary(checked)}\n`);
  return checked;
}
