/** The checks that every kind of client reaches IPv6 pods, for any scenario with the hosts that they name. */
import assert from "node:assert/strict";
import { join } from "node:path";
import { after, before, type TestContext, test } from "node:test";
import { describeFailures, waitForPaths } from "../../../../src/lab/index.ts";
import { crossPairs, inEachFamily } from "../../../../src/lab/probes/paths.ts";
import { Laptop } from "../../kgctl/laptop.ts";
import { kgctl, kgctlOutput } from "../../kgctl/support.ts";
import { eventually, Network } from "./support.ts";

/** @param scenario has the leaders `a1` and `b1` (at 2001:db8::21), a peer `server` at 2001:db8::100, and a machine `laptop` */
export function testClients(scenario: string): void {
  let network: Network;
  let laptop: Laptop;

  before(async () => {
    network = await Network.start(scenario);
    await network.lab.publishAgents();
    laptop = new Laptop(network.lab, "laptop");
  });

  after(() => network?.stop());

  /** Checks the paths to and from every pod, in each family that the pods have. */
  async function assertReachesPods(addresses: string[]): Promise<void> {
    assert.equal(addresses.length, 2);
    const own = { name: "laptop", address: "", addresses, mtu: 1420, prober: await laptop.host.prober() };
    const pods = network.lab.nodes.flatMap((node) => node.pods);
    const paths = inEachFamily([...crossPairs([own], pods), ...crossPairs(pods, [own])]);
    assert.equal(paths.filter(({ to }) => to.address.includes(":")).length, 2 * pods.length);
    const checked = await waitForPaths(paths, { deadline: 30_000 });
    assert.equal(describeFailures(checked), "");
    for (const { from, result } of checked) assert.equal(result.source, from.address);
  }

  /** Runs a new Peer's file on the laptop until the test ends. Returns the Peer's addresses. */
  async function addAndStart(t: TestContext, name: string, ...flags: string[]): Promise<string[]> {
    const file = join(network.lab.state.path, `${name}.conf`);
    const { stderr } = await kgctl(network.lab, "peer", "add", name, "--file", file, ...flags);
    const addresses = /with address (.*)\.$/m.exec(stderr)?.[1]?.split(", ") ?? assert.fail(stderr);
    // WireGuard repeats an unanswered handshake only after 5 s.
    for (const leader of ["a1", "b1"])
      await eventually(async () =>
        assert.ok((await network.sh(leader, "wg show all allowed-ips")).includes(`${addresses[1]}/128`)),
      );
    await laptop.host.run(["wg-quick", "up", file]);
    t.after(() => laptop.host.run(["wg-quick", "down", file]));
    return addresses;
  }

  test("a Peer that `kg plan --peer` configured reaches every pod and node, and they reach it", async () => {
    await network.assertReachable("server -> *");
    await network.assertReachable("* -> server");
  });

  test("the file of `kgctl peer add` reaches every pod", async (t) => {
    await assertReachesPods(await addAndStart(t, "added"));
    assert.match(
      await kgctlOutput(network.lab, "showconf", "peer", "added"),
      /^AllowedIPs = .*fd00:244:0:2::\/64/m,
    );
  });

  test("`kgctl connect` reaches every pod", async (t) => {
    const run = await laptop.connect();
    t.after(() => run.stop("SIGTERM"));
    await assertReachesPods(
      /with address (.*)/.exec(run.output())?.[1]?.replaceAll(/\/\d+/g, "").split(", ") ?? [],
    );
    assert.doesNotMatch(run.output(), /^error|IPv6/m);
  });

  test("a client without IPv6 gets only IPv4, and is told so", async (t) => {
    const { lab } = network;
    await network.sh("laptop", "sysctl -qw net.ipv6.conf.default.disable_ipv6=1");
    t.after(() => network.sh("laptop", "sysctl -qw net.ipv6.conf.default.disable_ipv6=0"));
    const run = await laptop.connect();
    t.after(() => run.stop("SIGTERM"));
    assert.match(run.output(), /with address 10\.10\.10\.10\/32\n/);
    assert.match(run.output(), /warning: IPv6 networks are not routed/);
    assert.doesNotMatch(run.output(), /^error/m);
    assert.match((await kgctl(lab, "showconf", "peer", "laptop")).stderr, /has no IPv6 allowed IP/);
    assert.doesNotMatch(await kgctlOutput(lab, "peer", "add", "plain", "--ipv6=false"), /^A.*:/m);
  });

  test("nothing left a site unencrypted", async () => {
    assert.deepEqual(await network.leaks(), []);
  });

  // This comes after the capture, because traffic to the internet is not encrypted beyond the leader.
  test("with --all-traffic, the IPv6 internet sees the leader's address", async (t) => {
    await addAndStart(t, "travel", "--all-traffic", "--via=b1");
    const { source, reason } = await (await laptop.host.prober()).transfer("2001:db8::100", 10_000);
    assert.equal(source, "2001:db8::21", reason);
  });
}
