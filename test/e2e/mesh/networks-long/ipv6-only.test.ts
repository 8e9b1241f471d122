/** IPv6-only pods at each granularity, on IPv6 and IPv4 networks. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { Network } from "../networks/support.ts";

const IPV6_SITES = `
  - name: a
    lan6: fd00:1::/64
    hosts: [{ name: a1, public6: "2001:db8::1" }, { name: a2, public6: "2001:db8::2" }]
  - { name: b, lan6: "fd00:2::/64", hosts: [{ name: b1, public6: "2001:db8::3" }] }`;

/** Site a has global IPv6 addresses on its LAN, and site b has no IPv6. */
const IPV4_SITES = `
  - name: a
    lan: 10.0.1.0/24
    lan6: 2001:db8:1::/64
    hosts: [{ name: a1, public: 198.51.100.1 }, { name: a2, public: 198.51.100.2 }]
  - name: b
    lan: 10.0.2.0/24
    hosts: [{ name: b1, public: 198.51.100.3 }, { name: b2, public: 198.51.100.4 }]`;

const VARIANTS = [
  ["IPv6", IPV6_SITES, ["--encapsulate=crosssubnet", "--subnet=fd00:4::/64"]],
  ["IPv6", IPV6_SITES, ["--encapsulate=always", "--mesh-granularity=cross"]],
  ["IPv6", IPV6_SITES, ["--mesh-granularity=full"]],
  ["IPv4", IPV4_SITES, ["--encapsulate=never"]],
] as const;

describe("IPv6-only pods", { concurrency: 2 }, () => {
  for (const [family, sites, flags] of VARIANTS) {
    it(`reach each other and are reached by nodes on ${family} with ${flags.join(" ")}`, async (t) => {
      const network = await Network.start(
        `name: ipv6-only\npodFamilies: [IPv6]\nkg: ${JSON.stringify(flags)}\nplaces:${sites}`,
      );
      t.after(() => network.stop());
      await network.assertReachable("* -> pod-*");
      assert.deepEqual(await network.leaks(), []);
    });
  }
});
