/** The prober against the kernel: this namespace, a router, and a host behind a link with a smaller MTU. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { existsSync, readdirSync, readlinkSync, writeFileSync } from "node:fs";
import { after, before, describe, it } from "node:test";
import { createProber, type EchoRequest, NO_MESH_ROUTE } from "../../../../src/linux/index.ts";
import { address } from "../../../../src/mesh/fixtures.test-kit.ts";
import { createFakeClock } from "../../../../src/runtime/fake-clock.test-kit.ts";
import { systemClock } from "../../../../src/runtime/index.ts";
import { requireFreshNamespace } from "./namespace.ts";

const NETWORK = `
  mkdir -p /run/netns && mount -t tmpfs none /run/netns
  ip netns add router; ip netns add far; ip link set lo up
  ip link add near type veth peer name near netns router
  ip -n router link add far mtu 1300 type veth peer name far mtu 1300 netns far
  configure() { $1 link set $2 up; $1 addr add 10.0.$3.$4/24 dev $2; $1 addr add fd0$3::$4/64 dev $2 nodad; }
  configure ip near 1 2; configure "ip -n router" near 1 1; configure "ip -n router" far 2 1; configure "ip -n far" far 2 2
  ip addr add 10.0.3.2/32 dev near; ip addr add fd03::2/128 dev near nodad
  ip route add 10.0.0.0/16 via 10.0.1.1; ip route add fd00::/8 via fd01::1
  ip -n far route add 10.0.1.0/24 via 10.0.2.1; ip -n far route add fd01::/64 via fd02::1
  ip netns exec router sh -c 'cd /proc/sys/net; echo 1 > ipv4/ip_forward; echo 1 > ipv6/conf/all/forwarding
    echo 0 > ipv4/icmp_ratemask; echo 0 > ipv6/icmp/ratelimit'
`;

const FAMILIES = [
  { router: "10.0.1.1", far: "10.0.2.2", noWayBack: "10.0.3.2", unknown: "10.0.9.9", unrouted: "10.9.9.9" },
  { router: "fd01::1", far: "fd02::2", noWayBack: "fd03::2", unknown: "fd09::9", unrouted: "fc00::9" },
];

const ECHO_REQUEST = "meta l4proto { icmp, icmpv6 } @th,0,8 { 8, 128 }";

/** Firewalls that answer in place of the target. Without a namespace, it is this host's own. */
const FORGERIES = [
  ["router", "filter hook forward", "reject with tcp reset"],
  ["router", "filter hook forward", "reject"],
  ["router", "nat hook prerouting", "redirect"],
  [undefined, "filter hook output", "tcp dport 1108 reject with tcp reset"],
  [undefined, "filter hook output", "tcp dport 1108 reject"],
] as const;

describe("the prober", () => {
  const prober = createProber({ clock: systemClock, packetsPerSecond: 1_000 });
  const echo = (target: string, options: Partial<EchoRequest> = {}) =>
    prober.echo({
      target: address(target),
      through: "any",
      size: 84,
      dontFragment: true,
      timeoutMs: 5_000,
      ...options,
    });

  before(() => {
    requireFreshNamespace();
    execFileSync("sh", ["-ec", NETWORK]);
  });

  after(() =>
    execFileSync("sh", ["-ec", "ip link del near; ip netns del router; ip netns del far; umount /run/netns"]),
  );

  for (const [kind, groups] of [
    ["raw", "1 0"],
    ["ping", "0 0"],
  ] as const) {
    for (const { router, far, noWayBack, unknown, unrouted } of FAMILIES) {
      it(`reports replies, loss and errors on a ${kind} socket to ${far}`, async () => {
        writeFileSync("/proc/sys/net/ipv4/ping_group_range", groups);
        assert.equal(prober.whyUnavailable(), undefined);
        const files = openFiles();
        const source = address(router.replace(/1$/, "2"));
        const [fits, tooBig] = await Promise.all([
          echo(far, { source, size: 1300 }),
          echo(far, { source, size: 1301 }),
        ]);
        assert.equal(fits.kind, "reply");
        assert.deepEqual(tooBig, { kind: "error", code: "EMSGSIZE", from: address(router), mtu: 1300 });
        assert.deepEqual(await echo(router, { source, size: 1501 }), {
          kind: "error",
          code: "EMSGSIZE",
          mtu: 1500,
        });
        assert.equal((await echo(far, { source, size: 2000, dontFragment: false })).kind, "reply");
        assert.deepEqual(await echo(far, { source: address(noWayBack), timeoutMs: 100 }), { kind: "lost" });
        assert.deepEqual(await echo(unknown, { source }), {
          kind: "error",
          code: "ENETUNREACH",
          from: address(router),
          mtu: undefined,
        });
        assert.deepEqual(await echo(unrouted), { kind: "error", code: "ENETUNREACH" });
        assert.deepEqual(await echo(far, { source: address(unknown) }), {
          kind: "error",
          code: "EADDRNOTAVAIL",
        });
        // Earlier tests may still be closing files, so only new ones count.
        assert.deepEqual(
          openFiles().filter((file) => !files.includes(file)),
          [],
        );
      });
    }
  }

  for (const { router, far, unrouted } of FAMILIES) {
    it(`sends nothing to ${far} unless the host routes it as required`, async () => {
      const source = address(router.replace(/1$/, "2"));
      const refused = { kind: "error", code: NO_MESH_ROUTE };
      assert.equal(prober.gatewayTo(address(far))?.text, router);
      assert.equal(prober.gatewayTo(address(router)), undefined);
      assert.equal((await echo(far, { source, through: address(router) })).kind, "reply");
      assert.deepEqual(await echo(far, { through: address(far) }), refused);
      assert.deepEqual(await echo(far, { through: "mesh" }), refused);
      assert.deepEqual(await echo(unrouted, { through: "mesh" }), refused);
      assert.equal((await echo(far, { source, through: { lan: "near" } })).kind, "reply");
      assert.equal((await echo(router, { source, through: { lan: "lo" } })).kind, "reply");
      assert.deepEqual(await echo(far, { through: { lan: "lo" } }), refused);
      const meshed = createProber({ clock: systemClock, packetsPerSecond: 1_000, meshLink: "near" });
      const request = {
        target: address(far),
        source,
        port: 1107,
        through: "mesh",
        timeoutMs: 5_000,
      } as const;
      assert.deepEqual([await meshed.connect(request), await prober.connect(request)], [true, false]);
    });
  }

  for (const { router, far } of FAMILIES) {
    const source = address(router.replace(/1$/, "2"));
    const request = {
      target: address(far),
      source,
      through: address(router),
      port: 1108,
      isForwarded: true,
      timeoutMs: 300,
    };

    it(`takes no answer that a firewall makes in the name of ${far} for proof of the path`, async () => {
      assert.equal(await prober.connect({ ...request, timeoutMs: 5_000 }), true);
      for (const [namespace, hook, action] of FORGERIES) {
        await withFirewall(namespace, hook, `meta l4proto tcp ${action}`, async () => {
          const isForwarded = namespace === "router";
          assert.equal(await prober.connect({ ...request, isForwarded }), false, `${hook}: ${action}`);
        });
      }
      // As `reject` does in the netdev and bridge families, which not every kernel has.
      const [icmp, ip] = far.includes(":") ? ["icmpv6", "ip6"] : ["icmp", "ip"];
      const asTarget = `${icmp} type destination-unreachable ${ip} saddr set ${far}`;
      await withFirewall("router", "filter hook postrouting", asTarget, async () => {
        await withFirewall("router", "filter hook forward", "meta l4proto tcp reject", async () => {
          assert.equal(await prober.connect(request), false);
        });
        await withFirewall("router", "filter hook forward", `${ECHO_REQUEST} reject`, async () => {
          const outcome = await echo(far, { source, isForwarded: true });
          assert.deepEqual(outcome, { kind: "error", code: "ECONNREFUSED", from: undefined, mtu: undefined });
        });
      });
    });

    it(`counts a rejection by the firewall of ${far} or ${router} itself`, async () => {
      for (const [namespace, target] of Object.entries({ far, router })) {
        const patient = {
          ...request,
          target: address(target),
          through: { lan: "near" },
          isForwarded: target === far,
          timeoutMs: 5_000,
        };
        for (const action of ["reject", "reject with tcp reset"]) {
          await withFirewall(namespace, "filter hook input", `tcp dport 1108 ${action}`, async () => {
            assert.equal(await prober.connect(patient), true, `${namespace}: ${action}`);
          });
        }
      }
    });
  }

  it("delays the packets that exceed its budget, and sends none after an abort", async () => {
    const clock = createFakeClock();
    const limited = createProber({ clock, packetsPerSecond: 10 });
    const stop = new AbortController();
    const request = {
      target: address("10.9.9.9"),
      through: "any",
      size: 84,
      dontFragment: true,
      timeoutMs: 1,
    } as const;
    const outcomes = Promise.all(Array.from({ length: 10 }, () => limited.echo(request, stop.signal)));
    await clock.advance(500);
    stop.abort();
    assert.deepEqual(
      (await outcomes).map(({ kind }) => kind),
      [...Array(6).fill("error"), ...Array(4).fill("lost")],
    );
  });
});

async function withFirewall(
  namespace: string | undefined,
  hook: string,
  rule: string,
  check: () => Promise<void>,
): Promise<void> {
  // Nested calls share the table.
  const chain = hook.replaceAll(" ", "_");
  const nft = (input: string) =>
    execFileSync("sh", ["-c", `${namespace ? `ip netns exec ${namespace}` : ""} nft '${input}'`]);
  nft(`table inet other { chain ${chain} { type ${hook} priority 0; ${rule}; }; }`);
  await check().finally(() => nft(`flush chain inet other ${chain}; delete chain inet other ${chain}`));
}

/** Sockets appear with their inode numbers. The descriptor that lists the folder is closed by then. */
function openFiles(): string[] {
  const paths = readdirSync("/proc/self/fd").map((fd) => `/proc/self/fd/${fd}`);
  return paths.filter(existsSync).map((path) => readlinkSync(path));
}
