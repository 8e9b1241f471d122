import { describe } from "node:test";
import { testClients } from "../networks/peers-ipv6.ts";

describe("clients of an IPv6-only cluster", () =>
  testClients(`
name: IPv6-only peers
podFamilies: [IPv6]
places:
  - name: a
    lan6: fd00:1::/64
    hosts: [{ name: a1, public6: "2001:db8::11" }, { name: a2, public6: "2001:db8::12" }]
  - name: b
    lan6: fd00:2::/64
    hosts: [{ name: b1, public6: "2001:db8::21" }]
hosts:
  - { name: server, kind: peer, public6: "2001:db8::100" }
  - { name: laptop, kind: machine, public6: "2001:db8::200" }
`));
