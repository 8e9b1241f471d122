/** One follower has an IPv6 next hop, and the other is on a LAN without IPv6. */
import { describe } from "node:test";
import { testClients } from "./peers-ipv6.ts";

describe("clients of a dual-stack cluster", () =>
  testClients(`
name: dual-stack peers
podFamilies: [IPv4, IPv6]
places:
  - name: a
    lan: 10.1.0.0/24
    hosts: [{ name: a1, public: 203.0.113.11 }, { name: a2, public: 203.0.113.12 }]
  - name: b
    lan: 10.2.0.0/24
    lan6: fd00:2::/64
    hosts:
      - { name: b1, public: 203.0.113.21, public6: "2001:db8::21" }
      - { name: b2, public: 203.0.113.22, public6: "2001:db8::22" }
hosts:
  - { name: server, kind: peer, public: 198.51.100.1, public6: "2001:db8::100" }
  - { name: laptop, kind: machine, public: 198.51.100.2 }
`));
