/** The agent's `/status`, `/probe`, `/graph` and tunnel metrics, in the demo mesh. Its laptop is offline. */
import assert from "node:assert/strict";
import { after, before, describe, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { applyFault, DEMO, type Lab, scaledTimeout } from "../../../src/lab/index.ts";
import type { LiveStatus, ProbeReport } from "../../../src/status/index.ts";
import { KEEP_LEADERS, startLab } from "./support.ts";

const HEALTHY = {
  "north-1": ["tunnel home-1 ok", "tunnel south-1 ok", "direct north-2 ok"],
  "north-2": ["forwarded home-1 ok", "forwarded south-1 ok", "direct north-1 ok"],
  "south-1": ["tunnel home-1 ok", "tunnel north-1 ok", "direct south-2 ok"],
  "south-2": ["forwarded home-1 ok", "forwarded north-1 ok", "direct south-1 ok"],
  "home-1": ["tunnel north-1 ok", "tunnel south-1 ok"],
};

const CLIENT = `http.request(JSON.parse(process.argv[1]), (response) => {
  console.log(response.statusCode, response.headers["content-type"]);
  response.pipe(process.stdout);
}).end()`;

describe("the agent's HTTP routes in a mesh", () => {
  let lab: Lab;

  async function request(from: string, path: string, host = "127.0.0.1") {
    const method = path === "/probe" ? "POST" : "GET";
    const options = JSON.stringify({ host, port: 1107, path, method, headers: { host: "localhost" } });
    const output = await lab.host(from).run([process.execPath, "-e", CLIENT, options]);
    const [, status, type, body = ""] = /^(\d+) (.*?)\n(.*)$/s.exec(output) ?? [];
    return { body, status: Number(status), type };
  }

  const live = async (node: string): Promise<LiveStatus> =>
    JSON.parse((await request(node, "/status")).body).live;

  const probe = async (node: string): Promise<ProbeReport> =>
    JSON.parse((await request(node, "/probe")).body);

  // A `pod` probe is left out, because it appears at some time after the node's first pod.
  const verdicts = async (node: string) =>
    (await probe(node)).results
      .filter(({ path }) => path !== "pod")
      .map(({ path, node, small, full }) => {
        return `${path} ${node} ${small.received === 0 ? "down" : full?.received ? "ok" : "small only"}`;
      });

  async function eventually(check: () => Promise<void>) {
    const deadline = Date.now() + scaledTimeout(45_000);
    for (;;) {
      try {
        return await check();
      } catch (error) {
        if (Date.now() > deadline) throw error;
        await sleep(250);
      }
    }
  }

  const assertHealthy = () =>
    Promise.all(
      Object.entries(HEALTHY).map(async ([node, paths]) => assert.deepEqual(await verdicts(node), paths)),
    );

  const nft = (node: string, script: string) => lab.host(node).run(["nft", script]);

  before(async () => {
    lab = await startLab(DEMO);
    await lab.startKg(KEEP_LEADERS);
    await eventually(async () => void (await assertHealthy()));
  });

  after(() => lab?.stop());

  test("every probe of a healthy mesh is answered, from pod addresses too", async () => {
    await lab.host("north-2").addPod("web");
    await assertHealthy();
    await eventually(async () => assert.equal((await probe("north-2")).results[0]?.source, "10.244.2.1"));
    await assertHealthy();
  });

  test("a network that drops pod addresses fails the `pod` probe, but not the direct one", async () => {
    const local = async () =>
      (await probe("north-2")).results
        .filter(({ node }) => node === "north-1")
        .map(({ path, small }) => `${path} ${small.received > 0}`);
    assert.deepEqual(await local(), ["direct true", "pod true"]);
    await nft(
      "north-1",
      "add table ip other; add chain ip other in { type filter hook prerouting priority 0; }; add rule ip other in ip saddr 10.244.2.0/24 drop",
    );
    const results = await local();
    await nft("north-1", "delete table ip other");
    assert.deepEqual(results, ["direct true", "pod false"]);
  });

  test("/status has the settings, the API connection and the tunnels, but no secret", async () => {
    const start = Date.now();
    const { now, settings, api, forwarding, tunnels } = await live("north-1");
    assert.ok(now >= start && now <= Date.now());
    assert.deepEqual(
      [settings.granularity, settings.subnet, settings.encapsulate, settings.port, settings.mtu],
      ["location", "10.4.0.0/16", "never", 51820, 1420],
    );
    assert.ok(api.lastContactAt !== undefined && api.lastContactAt <= now);
    assert.deepEqual([api.lastError, api.denials], [undefined, []]);
    assert.deepEqual(forwarding, { enabled: true, foreignDrops: [] });
    const south = tunnels.find(({ owner }) => owner?.name === "south-1");
    assert.equal(south?.endpoint, "203.0.113.21:51820");
    assert.ok(south.latestHandshake > 0 && south.receivedBytes > 1420 && south.sentBytes > 1420);
    const key = (await lab.host("north-1").run(["wg", "show", "kilo0", "private-key"])).trim();
    assert.equal(key.length, 44);
    assert.ok(!(await request("north-1", "/status")).body.includes(key));
    assert.deepEqual((await live("north-2")).tunnels, []);
  });

  test("other hosts get only metrics, and those of tunnels only if they are nodes", async () => {
    const remote = (path: string) => request("api", path, "203.0.113.11");
    const refused = [await remote("/status"), await remote("/graph"), await remote("/probe")];
    assert.deepEqual(
      refused.map(({ status }) => status),
      [403, 403, 403],
    );
    const outside = (await remote("/metrics")).body;
    assert.match(outside, /^kilo_nodes 5$/m);
    assert.doesNotMatch(outside, /^wireguard_/m);
    const { body } = await request("south-1", "/metrics", "203.0.113.11");
    for (const name of ["sent_bytes_total", "received_bytes_total", "latest_handshake_seconds"]) {
      assert.match(
        body,
        RegExp(`^wireguard_${name}{interface="kilo0",peer_kind="Node",peer="south-1"} [1-9]`, "m"),
      );
    }
    assert.doesNotMatch(body, /\d+\.\d+\.\d+\.\d+|[\w+/]{43}=/);
  });

  test("/graph renders SVG by default, and explains what it cannot render", async () => {
    const svg = await request("north-2", "/graph");
    assert.deepEqual([svg.status, svg.type], [200, "image/svg+xml"]);
    assert.match(svg.body, /<svg.*>10\.244\.4\.0\/24</s);
    assert.match(
      (await request("north-2", "/graph?format=dot")).body,
      /^digraph kilo {.*"north-1"->"north-2"/s,
    );
    assert.equal(JSON.parse((await request("north-2", "/graph?format=json&layout=dot")).body).name, "kilo");
    for (const query of ["format=png", "layout=spiral"]) {
      const { status, body } = await request("north-2", `/graph?${query}`);
      assert.equal(status, 400);
      assert.match(body, /^unsupported (format|layout); use one of /);
    }
  });

  test("a leader that drops forwarded packets reports it, and its follower's probes show it", async () => {
    await nft(
      "north-1",
      "add table ip other; add chain ip other forward { type filter hook forward priority 0; policy drop; }",
    );
    assert.deepEqual(await verdicts("north-2"), [
      "forwarded home-1 down",
      "forwarded south-1 down",
      "direct north-1 ok",
    ]);
    await eventually(async () =>
      assert.match((await live("north-1")).forwarding.foreignDrops.join(), /other/),
    );
    await nft("north-1", "delete table ip other");
    await lab.host("north-1").run(["sh", "-c", "echo 0 > /proc/sys/net/ipv4/ip_forward"]);
    await eventually(async () =>
      assert.deepEqual((await live("north-1")).forwarding, { enabled: false, foreignDrops: [] }),
    );
    await lab.host("north-1").run(["sh", "-c", "echo 1 > /proc/sys/net/ipv4/ip_forward"]);
  });

  test("the search finds the MTU of a black hole", async () => {
    // The hole is inside a location, because the agents would find one in a tunnel themselves, and avoid it.
    await nft(
      "north-1",
      "add table ip other; add chain ip other in { type filter hook input priority 0; }; add rule ip other in icmp type echo-request meta length > 1280 iifname != kilo0 drop",
    );
    const result = (await probe("north-2")).results.find(({ path }) => path === "direct");
    await nft("north-1", "delete table ip other");
    assert.deepEqual([result?.full, result?.pathMtu], [{ size: 1420, sent: 4, received: 0 }, 1280]);
  });

  test("an agent on one address and without NET_RAW serves loopback, and probes once ping sockets are allowed", async () => {
    const host = lab.host("south-2");
    await host.stopKg();
    await host.startKg({
      command: ["setpriv", "--bounding-set=-net_raw", "--inh-caps=-all", ...host.kgCommand],
      flags: [...KEEP_LEADERS, `--listen=${host.address}:1107`],
    });
    await eventually(async () => assert.match((await probe("south-2")).unavailable ?? "", /NET_RAW/));
    assert.equal((await request("south-1", "/readyz", host.address)).status, 200);
    await host.run(["sh", "-c", "echo 0 0 > /proc/sys/net/ipv4/ping_group_range"]);
    assert.deepEqual(await verdicts("south-2"), HEALTHY["south-2"]);
  });

  // This comes last, because the kernel keeps the small path MTU for ten minutes.
  test("a path that fragments the outer packets is healthy", async () => {
    const heal = await applyFault(lab, { fault: "mtu", host: "south-1", bytes: 1400 });
    assert.deepEqual(await verdicts("north-1"), HEALTHY["north-1"]);
    await heal();
  });
});
