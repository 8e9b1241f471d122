import assert from "node:assert/strict";
import { execFile, execFileSync } from "node:child_process";
import { after, before, describe, test } from "node:test";
import { promisify } from "node:util";
import { DEMO, Lab } from "../../../../src/lab/index.ts";
import { stubAgentOptions } from "./support.ts";

const run = promisify(execFile);

/** Where the lab puts an agent's credentials. */
const KUBECONFIG = "/etc/kubernetes/kg.conf";

describe("the control plane of a lab", () => {
  let lab: Lab;

  before(async () => {
    lab = await Lab.start(DEMO, await stubAgentOptions([]));
  });

  after(() => lab?.stop());

  test("is reachable with kubectl from outside the lab", async () => {
    const kubectl = ["--kubeconfig", lab.controlPlane.kubeconfig, "get", "nodes", "-o", "name"];
    const { stdout } = await run("kubectl", kubectl);
    assert.deepEqual(stdout.trim().split("\n"), [
      "node/home-1",
      "node/north-1",
      "node/north-2",
      "node/south-1",
      "node/south-2",
    ]);
  });

  test("is reachable from every node with the node's credentials, also through NAT", async () => {
    for (const node of lab.nodes) {
      const stdout = await node.run(["kubectl", "--kubeconfig", KUBECONFIG, "get", "nodes", "-o", "name"]);
      assert.match(stdout, new RegExp(`^node/${node.name}$`, "m"));
    }
  });

  test("has Nodes as a kubelet would register them, and Peers without an endpoint", async () => {
    const { items } = await lab.controlPlane.objects();
    const home = items.find((object) => object.metadata.name === "home-1");
    assert.ok(home !== undefined);
    // A real API server adds a taint.
    const { podCIDR, podCIDRs } = home.spec as { podCIDR: string; podCIDRs: string[] };
    assert.deepEqual({ podCIDR, podCIDRs }, { podCIDR: "10.244.5.0/24", podCIDRs: ["10.244.5.0/24"] });
    assert.deepEqual((home.status as { addresses: unknown }).addresses, [
      { type: "InternalIP", address: "192.168.1.11" },
      { type: "Hostname", address: "home-1" },
    ]);
    const peer = items.find((object) => object.kind === "Peer");
    assert.deepEqual(Object.keys(peer?.spec as object).sort(), [
      "allowedIPs",
      "persistentKeepalive",
      "publicKey",
    ]);
  });

  test("holds the private key that matches a Peer's public key", async () => {
    const { items } = await lab.controlPlane.objects();
    const peer = items.find((object) => object.kind === "Peer");
    assert.ok(peer !== undefined);
    const derived = execFileSync("wg", ["pubkey"], { input: lab.controlPlane.peerKey("laptop") })
      .toString()
      .trim();
    assert.equal(derived, (peer.spec as { publicKey: string }).publicKey);
  });

  test("does not respond while frozen, and responds again when thawed", async () => {
    const node = lab.host("north-1");
    const ask = (timeout: string) =>
      node.execute(["kubectl", "--kubeconfig", KUBECONFIG, `--request-timeout=${timeout}`, "get", "nodes"]);
    const thaw = lab.controlPlane.api.freeze();
    assert.notEqual((await ask("500ms")).status, 0);
    thaw();
    assert.equal((await ask("30s")).status, 0);
  });
});
