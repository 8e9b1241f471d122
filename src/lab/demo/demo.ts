/** `lab demo`: builds the demo's scenario before one's eyes, shows who reaches whom, and stays up for people to play with. */
import { dirname, join } from "node:path";
import { type ApiObject, peerObject } from "../cluster-objects.ts";
import { connectPeers } from "../connect-peers.ts";
import { findKubectl } from "../find-kubectl.ts";
import type { Lab } from "../lab.ts";
import { agentLogs, withAgentLogs } from "../last-words.ts";
import {
  allPairs,
  type CheckedPath,
  checkPathsTwice,
  crossPairs,
  describeFailures,
  type Path,
  waitForPaths,
} from "../probes/paths.ts";
import { generateKeyPair } from "../wireguard-keys.ts";
import { pathSummary, pathTable } from "./path-table.ts";
import { drawPicture } from "./picture.ts";
import { pictureOf } from "./picture-of-objects.ts";
import { DEMO, DEMO_KG_FLAGS, DEMO_SUBNET } from "./scenario.ts";
import { type DemoOptions, runShowing, type Verdict } from "./showing.ts";
import { stayUp } from "./stay-up.ts";
import { demoIntroduction, demoSuggestions } from "./text.ts";

/** Milliseconds until paths that do not come up are given up. */
const PATIENCE = 30_000;

/** Runs the demo, see `runShowing`. */
export function runDemo(options: DemoOptions): Promise<boolean> {
  const show = async (lab: Lab, own: DemoOptions): Promise<Verdict> => {
    const checked = await bringUp(lab, own);
    return { ok: checked.every((path) => path.result.ok), summary: pathSummary(checked) };
  };
  const introduction = demoIntroduction(DEMO);
  return runShowing({ scenario: DEMO, introduction, show, stay: showAndStay }, options);
}

async function showAndStay(lab: Lab, options: DemoOptions): Promise<string | undefined> {
  const file = lab.state.write("phone.json", JSON.stringify(secondPeer(), undefined, 2));
  // The bundle stands in dist/.
  const kubectlScript = join(dirname(options.program), "../scripts/kubectl.sh");
  const kubectl = await findKubectl(kubectlScript);
  options.print(demoSuggestions(lab, { secondPeer: file, kubectl, kubectlScript }));
  return stayUp(lab, { ...options, topologyFlags: DEMO_KG_FLAGS, subnet: DEMO_SUBNET });
}

/** A Peer for people to add; the private key of it is thrown away, as nothing in the lab is going to be it. */
function secondPeer(): ApiObject {
  const role = { kind: "peer", allowedIPs: ["10.5.0.2/32"], persistentKeepalive: 10 } as const;
  return peerObject("phone", role, generateKeyPair().publicKey);
}

async function bringUp(lab: Lab, options: DemoOptions): Promise<CheckedPath[]> {
  const { steps, signal, print } = options;
  steps.begin("kg on every node, a pod on every node by its CNI plugins");
  const wireguard = options.wireguard === "kernel" ? ["--wireguard=kernel"] : ["--wireguard=userspace"];
  const [pods] = await Promise.all([
    withAgentLogs(lab, lab.addPodOnEveryNode(PATIENCE, signal)),
    lab.startKg([...DEMO_KG_FLAGS, ...wireguard]),
  ]);
  steps.begin("WireGuard on the laptop, with what `kg plan --peer laptop` says");
  const laptops = await withAgentLogs(lab, connectPeers(lab, DEMO_KG_FLAGS, signal));

  steps.begin("waiting for paths");
  const nodes = await Promise.all(lab.nodes.map((node) => lab.hostEnd(node)));
  const paths: Path[] = [
    ...allPairs(pods),
    ...crossPairs(pods, [...nodes, ...laptops]),
    ...crossPairs(nodes, [...pods, ...nodes, ...laptops]),
    ...crossPairs(laptops, [...pods, ...nodes]),
  ];
  const progress = (ok: number, all: number): void => steps.note(`${ok}/${all}`);
  await waitForPaths(paths, { deadline: PATIENCE, progress, signal });
  steps.begin("every path once more: ping, full ping, 1 MB over TCP");
  const checked = await checkPathsTwice(paths);
  signal.throwIfAborted();
  steps.end();

  const { items } = await lab.controlPlane.objects();
  const columns = [...pods, ...nodes, ...laptops].map((end) => end.name);
  print(`\n${drawPicture(pictureOf(items, DEMO_SUBNET), options.width)}\n`);
  print(`round-trip times in milliseconds:\n\n${pathTable(checked, columns)}\n`);
  const failures = describeFailures(checked);
  if (failures !== "") print(`${failures}\n\n${agentLogs(lab.nodes)}`);
  print(`${pathSummary(checked)}\n`);
  return checked;
}
