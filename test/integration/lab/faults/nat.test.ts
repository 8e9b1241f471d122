/** Measures NAT mapping and filtering (RFC 4787) from outside, using different remote addresses and ports. */
import assert from "node:assert/strict";
import { after, before, describe, test } from "node:test";
import { applyFault, type FaultSpec, type Lab } from "../../../../src/lab/index.ts";
import { ADDRESS, duringFault, FORWARDED, plainLab, reaches } from "./plain-hosts.ts";
import { UdpSocket } from "./udp-socket.ts";

/** The port of both hosts behind the NAT. */
const INSIDE = 5000;

describe("NAT", () => {
  let lab: Lab;
  const ends: Record<string, UdpSocket> = {};
  const end = (name: string): UdpSocket => ends[name] ?? assert.fail(name);

  before(async () => {
    lab = await plainLab();
    const sockets = [
      ["h1", "h1", INSIDE],
      ["h2", "h2", INSIDE],
      ["h1 forwarded", "h1", FORWARDED],
      ["a1", "a", 1001],
      ["a2", "a", 1002],
      ["b1", "b", 1001],
    ] as const;
    for (const [name, host, port] of sockets) ends[name] = await UdpSocket.open(lab, host, port);
  });

  after(async () => {
    for (const open of Object.values(ends)) await open.close();
    await lab?.stop();
  });

  let texts = 0;
  const text = (): string => {
    texts += 1;
    return `text${texts}`;
  };

  /** Sends from a host behind the NAT, and returns the external port that the receiver saw. */
  const externalPort = async (from: string, to: string, address: string, port: number): Promise<number> => {
    const payload = text();
    end(from).send(address, port, payload);
    const got = await end(to).get(payload);
    assert.ok(got !== undefined, `${from} does not reach ${to}`);
    return got.port;
  };

  /** Whether a datagram sent to an external port reaches the host behind the NAT. */
  const reachesInside = async (
    from: string,
    port: number,
    to: string,
    address: string = ADDRESS.home,
  ): Promise<boolean> => {
    const payload = text();
    end(from).send(address, port, payload);
    return (await end(to).get(payload)) !== undefined;
  };

  const cases = {
    "full-cone": { mapping: "independent", sameAddress: true, otherAddress: true },
    "address-restricted": { mapping: "independent", sameAddress: true, otherAddress: false },
    "port-restricted": { mapping: "independent", sameAddress: false, otherAddress: false },
    symmetric: { mapping: "dependent", sameAddress: false, otherAddress: false },
  } as const;

  for (const [kind, expected] of Object.entries(cases)) {
    const spec = { fault: "nat-kind", place: "home", kind } as FaultSpec;

    test(`${kind}: has endpoint-${expected.mapping} mapping and the matching filtering`, async () => {
      await duringFault(lab, spec, async () => {
        const port = await externalPort("h1", "a1", ADDRESS.a, 1001);
        assert.equal(await reachesInside("a1", port, "h1"), true);
        assert.equal(await reachesInside("a2", port, "h1"), expected.sameAddress);
        assert.equal(await reachesInside("b1", port, "h1"), expected.otherAddress);

        const toOtherPort = await externalPort("h1", "a2", ADDRESS.a, 1002);
        const toOtherAddress = await externalPort("h1", "b1", ADDRESS.b, 1001);
        const ports = new Set([port, toOtherPort, toOtherAddress]);
        assert.equal(ports.size, expected.mapping === "independent" ? 1 : 3);
        assert.equal(await reachesInside("b1", toOtherAddress, "h1"), true);
      });
    });
  }

  for (const kind of ["full-cone", "address-restricted"] as const) {
    test(`${kind}: two hosts with the same port get different external ports, each used for all destinations`, async () => {
      await duringFault(lab, { fault: "nat-kind", place: "home", kind }, async () => {
        const first = await externalPort("h1", "a1", ADDRESS.a, 1001);
        const second = await externalPort("h2", "b1", ADDRESS.b, 1001);
        assert.equal(first, INSIDE);
        assert.notEqual(second, first);
        assert.equal(await externalPort("h2", "a1", ADDRESS.a, 1001), second);
        assert.equal(await externalPort("h1", "b1", ADDRESS.b, 1001), first);
        assert.equal(await reachesInside("a1", second, "h2"), true);
        assert.equal(await reachesInside("a1", first, "h1"), true);
        assert.equal(await reachesInside("a1", first, "h2"), false);
      });
    });
  }

  test("a reply to an inbound flow keeps the existing mapping", async () => {
    await duringFault(lab, { fault: "nat-kind", place: "home", kind: "full-cone" }, async () => {
      const port = await externalPort("h1", "a1", ADDRESS.a, 1001);
      assert.equal(await reachesInside("b1", port, "h1"), true);
      assert.equal(await externalPort("h1", "b1", ADDRESS.b, 1001), port);
    });
  });

  test("forwards only the configured port", async () => {
    assert.equal(await reachesInside("b1", FORWARDED, "h1 forwarded"), true);
    assert.equal(await reachesInside("b1", FORWARDED + 1, "h1 forwarded"), false);
  });

  test("nat-forget blocks inbound packets until the host sends again", async () => {
    const port = await externalPort("h1", "a1", ADDRESS.a, 1001);
    assert.equal(await reachesInside("a1", port, "h1"), true);
    await duringFault(lab, { fault: "nat-forget", place: "home" }, async () => {
      assert.equal(await reachesInside("a1", port, "h1"), false);
      const again = await externalPort("h1", "a1", ADDRESS.a, 1001);
      assert.equal(await reachesInside("a1", again, "h1"), true);
    });
  });

  test("nat-address changes the source address, and the old one becomes unreachable", async () => {
    const port = await externalPort("h1", "a1", ADDRESS.a, 1001);
    await duringFault(lab, { fault: "nat-address", place: "home", address: "198.51.100.99" }, async () => {
      assert.equal(await reachesInside("a1", port, "h1"), false);
      const payload = text();
      end("h1").send(ADDRESS.a, 1001, payload);
      assert.equal((await end("a1").get(payload))?.from, "198.51.100.99");
      assert.equal(await reachesInside("a1", port, "h1", "198.51.100.99"), true);
      assert.equal(await reaches(lab, "b", ADDRESS.a), true);
    });
    assert.equal(await externalPort("h1", "a1", ADDRESS.a, 1001), port);
  });

  test("healing one of two faults leaves the other in effect", async () => {
    const kind = await applyFault(lab, { fault: "nat-kind", place: "home", kind: "symmetric" });
    const address = await applyFault(lab, { fault: "nat-address", place: "home", address: "198.51.100.99" });
    const currentNat = (): unknown => {
      const nat = lab.underlay.natOf("home");
      return [nat?.address, nat?.kind];
    };
    await kind();
    assert.deepEqual(currentNat(), ["198.51.100.99", undefined]);
    await address();
    assert.deepEqual(currentNat(), [ADDRESS.home, undefined]);
  });

  test("rejects a site without NAT, and an address that is in use", async () => {
    await assert.rejects(
      applyFault(lab, { fault: "nat-kind", place: "cloud", kind: "symmetric" }),
      /not a site with a NAT/,
    );
    await assert.rejects(
      applyFault(lab, { fault: "nat-address", place: "home", address: ADDRESS.a }),
      /is in use/,
    );
  });
});
