import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { setImmediate as settle } from "node:timers/promises";
import { meshNetworks, usedAs } from "../../inspection/index.ts";
import { parseInterfaceAddress } from "../../ip/index.ts";
import { fieldsOf, type RawObject } from "../../kube/index.ts";
import { createMemoryServer, FORBIDDEN, UNREACHABLE } from "../../kube/memory-server.test-kit.ts";
import { address, key, meshOptions, prefix, twoLocations } from "../../mesh/fixtures.test-kit.ts";
import { type Clock, systemClock } from "../../runtime/index.ts";
import { freeAddresses, poolsFor, reservationOf } from "./addresses.ts";
import { type PeerClient, PeerExistsError, type PeerRequest, registerPeer } from "./register.ts";

const NO_DELAY: Clock = {
  ...systemClock,
  after(_milliseconds, callback) {
    queueMicrotask(callback);
    return () => {};
  },
};

/** `before` and `after` run around each request, and may delay or fail it. */
function cluster() {
  const server = createMemoryServer(systemClock);
  const plain: PeerClient = {
    ...server.client(),
    delete: async (resource, name) => server.remove(resource, name),
  };
  type Hook = (verb: string) => Promise<void> | void;
  const client = (before: Hook = () => {}, after: Hook = () => {}) =>
    Object.fromEntries(
      Object.entries(plain).map(([verb, call]) => [
        verb,
        async (...args: unknown[]) => {
          await before(verb);
          const result = await Reflect.apply(call, plain, args);
          await after(verb);
          return result;
        },
      ]),
    ) as unknown as PeerClient;
  const peers = () => [...server.objects.values()] as RawObject[];
  return {
    client,
    peers,
    allowedIPs: () => peers().flatMap(({ spec }) => fieldsOf(spec).allowedIPs as string[]),
  };
}

function request(name: string, more: Partial<PeerRequest> = {}): PeerRequest {
  const publicKey = key(name.charCodeAt(0));
  return { name, publicKey, persistentKeepalive: 25, pools: [prefix("10.5.0.0/16")], used: [], ...more };
}

const exactly = (text: string) => ({
  addresses: [parseInterfaceAddress(text) ?? assert.fail(text)],
  pools: [],
});

describe("the address families of a new Peer", () => {
  const withPods = (...podCIDRs: string[]) => ({
    options: meshOptions(),
    nodes: twoLocations().map((node) => ({ ...node, spec: { podCIDRs } })),
  });
  const [v4, v6] = ["10.244.1.0/24", "fd00:244::/64"];
  const choose = (pods: string[], choice = {}) =>
    poolsFor({ addresses: [], pools: [], ipv6: true, ...choice }, withPods(...pods));
  const pools = (pods: string[], choice = {}) => {
    const { pools, optionalPools = [] } = choose(pods, choice);
    return [...pools, ...optionalPools].map(({ text }) => text);
  };

  it("are both if any pod has IPv6, unless the user declines", () => {
    const both = ["10.5.0.0/16", "fd6b:696c:6f00:5::/64"];
    assert.deepEqual([pools([v4, v6]), pools([v6])], [both, both]);
    assert.deepEqual([pools([v4]), pools([v4, v6], { ipv6: false })], [["10.5.0.0/16"], ["10.5.0.0/16"]]);
  });

  it("are completed from the default pool only where pods have IPv6", () => {
    const given = { addresses: [address("fd00:5::7")] };
    assert.deepEqual([pools([v4, v6], given), pools([v4], given)], [["10.5.0.0/16"], []]);
  });

  it("leave out a family that the user did not ask for if its default pool is in use", async () => {
    const { client, allowedIPs } = cluster();
    const used = usedAs("the pod range", [prefix("fd00::/8")]);
    await registerPeer(client(), request("a", { ...choose([v4, v6]), used }));
    assert.deepEqual(allowedIPs(), ["10.5.0.1/32"]);
    const chosen = choose([v4, v6], { pools: [prefix("fd00:5::/64")] });
    await assert.rejects(registerPeer(client(), request("b", { ...chosen, used })), /has no free address/);
  });

  it("never repeat an address among concurrent adds", async () => {
    const { client, allowedIPs } = cluster();
    const both = { pools: [prefix("fd00:5::/64"), prefix("10.5.0.0/16")] };
    await Promise.all(
      ["a", "b", "c"].map((name) => registerPeer(client(), request(name, both), { clock: NO_DELAY })),
    );
    assert.equal(new Set(allowedIPs()).size, 6);
    assert.deepEqual(allowedIPs().slice(0, 2), ["10.5.0.1/32", "fd00:5::1/128"]);
  });
});

describe("freeAddresses", () => {
  const free = (pool: string, used: string[], limit = 3) =>
    freeAddresses(prefix(pool), usedAs("", used.map(prefix)), limit).map(({ text }) => text);

  it("skips used networks and the ends of the pool, but not default routes", () => {
    assert.deepEqual(free("10.5.0.0/16", ["10.5.0.2/31", "0.0.0.0/0"]), ["10.5.0.1", "10.5.0.4", "10.5.0.5"]);
    assert.deepEqual(free("10.5.0.0/30", []), ["10.5.0.1", "10.5.0.2"]);
    assert.deepEqual(free("10.5.0.7/32", []), ["10.5.0.7"]);
    assert.deepEqual(free("fd00::/48", ["fd00::/64"], 1), ["fd00:0:0:1::"]);
    assert.deepEqual(free("10.5.0.0/16", ["10.0.0.0/8"]), []);
  });
});

describe("registerPeer", () => {
  it("takes the lowest free address, and leaves no reservation", async () => {
    const { client, peers, allowedIPs } = cluster();
    await registerPeer(client(), request("a", { labels: { l: "1" }, annotations: { n: "2" } }));
    await registerPeer(client(), request("b", { preferred: address("10.5.0.1") }));
    await registerPeer(client(), request("c", { preferred: address("10.9.0.1") }));
    assert.deepEqual(allowedIPs(), ["10.5.0.1/32", "10.5.0.2/32", "10.9.0.1/32"]);
    assert.deepEqual(
      [peers()[0]?.metadata.labels, peers()[0]?.metadata.annotations],
      [{ l: "1" }, { n: "2" }],
    );
  });

  it("refuses an address that the mesh uses, even on a stale node", async () => {
    const nodes = twoLocations({
      b1: { lastSeen: 1, annotations: { "allowed-location-ips": "172.16.0.0/24" } },
    });
    const used = meshNetworks({ nodes, options: meshOptions({ serviceCIDRs: [prefix("10.96.0.0/12")] }) });
    const { client, peers } = cluster();
    for (const [text, use] of Object.entries({
      "10.4.9.9/32": "the tunnel subnet",
      "10.96.0.5/32": "the Service range",
      "10.244.2.9/32": "a pod CIDR of Node b1",
      "10.0.2.77/32": "the network of Node b1",
      "203.0.113.1/32": "an address of Node b1",
      "172.16.0.1/32": "an allowed-location-ip of Node b1",
    }))
      await assert.rejects(
        registerPeer(client(), request("a", { used, ...exactly(text) })),
        new RegExp(`which is ${use}$`),
      );
    await assert.rejects(
      registerPeer(client(), request("a", { used, pools: [prefix("10.4.1.0/24")] })),
      /no free address; it overlaps 10.4.0.0\/16/,
    );
    assert.deepEqual(peers(), []);
  });

  it("refuses the name, key or address of another Peer, and leaves that Peer alone", async () => {
    const { client, allowedIPs } = cluster();
    await registerPeer(client(), request("a"));
    await assert.rejects(registerPeer(client(), request("a")), PeerExistsError);
    await assert.rejects(registerPeer(client(), request("aa")), /Peer a has the same public key/);
    await assert.rejects(
      registerPeer(client(), request("b", exactly("10.5.0.0/24"))),
      /allowed IP of Peer a$/,
    );
    assert.deepEqual(allowedIPs(), ["10.5.0.1/32"]);
  });

  it("leaves no Peer if any request fails, or only its response is lost", async () => {
    for (const failing of [1, 2, 3, 4]) {
      for (const hook of [0, 1]) {
        const { client, peers } = cluster();
        let calls = 0;
        const hooks = [() => {}, () => {}];
        hooks[hook] = () => assert.ok(++calls !== failing, UNREACHABLE);
        await assert.rejects(registerPeer(client(...hooks), request("a")), UNREACHABLE);
        assert.deepEqual(peers(), [], `request ${failing}`);
      }
    }
  });

  it("says so if the Peer cannot be deleted again", async () => {
    const { client } = cluster();
    const readOnly = client((verb) => assert.ok(verb !== "patch" && verb !== "delete", FORBIDDEN));
    await assert.rejects(
      registerPeer(readOnly, request("a")),
      /403; Peer a remains, so run: kgctl peer remove a/,
    );
  });
});

describe("registerPeer in several clients at once", () => {
  /**
   * Runs every order of the clients' requests, up to `depth` choices, and then lets them take turns. The
   * invariant is checked after each request, so it also holds wherever a client is killed.
   */
  async function everyOrder(requests: readonly PeerRequest[], depth: number, expectedSuccesses: number) {
    const pending: number[][] = [[]];
    let orders = 0;
    for (let choices = pending.pop(); choices !== undefined; choices = pending.pop(), orders += 1) {
      const { client, peers, allowedIPs } = cluster();
      const waiting: (() => void)[] = [];
      let seed = orders + 1;
      const random = () => {
        seed = (seed * 48_271) % 2_147_483_647;
        return seed / 2_147_483_647;
      };
      const turn = () => new Promise<void>((resolve) => waiting.push(resolve));
      const results = Promise.allSettled(
        requests.map((each) => registerPeer(client(turn), each, { clock: NO_DELAY, random })),
      );
      await settle();
      for (let step = 0; waiting.length > 0; step += 1) {
        if (step >= choices.length && step < depth) {
          for (let other = 1; other < waiting.length; other += 1) pending.push([...choices, other]);
          choices = [...choices, 0];
        }
        waiting.splice(choices[step] ?? 0, 1)[0]?.();
        await settle();
        assert.equal(new Set(allowedIPs()).size, allowedIPs().length, `order ${choices}: ${allowedIPs()}`);
      }
      const granted = (await results).flatMap((result) =>
        result.status === "fulfilled" ? result.value.addresses : [],
      );
      assert.deepEqual(granted.map(({ text }) => text).sort(), allowedIPs().sort());
      assert.deepEqual(
        [peers().length, granted.length],
        [expectedSuccesses, expectedSuccesses],
        `order ${choices}`,
      );
    }
    return orders;
  }

  it("gives two clients different addresses in every order", async () => {
    assert.ok((await everyOrder([request("a"), request("b")], 12, 2)) > 200);
  });

  it("gives three clients the last three addresses of a pool", async () => {
    const scarce = { pools: [prefix("10.5.0.0/29")], used: usedAs("", [prefix("10.5.0.4/30")]) };
    assert.ok(
      (await everyOrder(
        ["a", "b", "c"].map((name) => request(name, scarce)),
        7,
        3,
      )) > 1_000,
    );
  });

  it("gives a requested address, or a name, to exactly one client", async () => {
    await everyOrder([request("a", exactly("10.5.0.9/32")), request("b", exactly("10.5.0.9/32"))], 10, 1);
    await everyOrder([request("a"), request("a", { publicKey: key(1) })], 10, 1);
  });

  it("avoids the reservation of a client that was killed", async () => {
    const { client, peers, allowedIPs } = cluster();
    void registerPeer(
      client((verb) => (verb === "patch" ? new Promise(() => {}) : undefined)),
      request("z"),
    );
    await settle();
    assert.deepEqual(peers().flatMap(reservationOf), [prefix("10.5.0.1/32")]);
    await registerPeer(client(), request("a"));
    assert.deepEqual(allowedIPs(), ["10.5.0.2/32"]);
    await assert.rejects(registerPeer(client(), request("b", exactly("10.5.0.1/32"))), /unfinished Peer z/);
    await assert.rejects(registerPeer(client(), request("z")), /running or was killed/);
  });
});
