/** The demo's scenario: two clouds with two nodes each, a node at home behind NAT, and a laptop. */
import type { Scenario } from "../scenario/scenario.ts";

/** Seconds, for hosts behind NAT or without an endpoint. Routers expire idle UDP flows after 30 s. */
const KEEPALIVE = 10;

export const DEMO: Scenario = {
  name: "demo",
  places: [
    {
      name: "north",
      lan: "10.1.0.0/24",
      hosts: [
        { name: "north-1", public: "203.0.113.11", role: { kind: "node", podCIDR: "10.244.1.0/24" } },
        { name: "north-2", public: "203.0.113.12", role: { kind: "node", podCIDR: "10.244.2.0/24" } },
      ],
    },
    {
      name: "south",
      lan: "10.2.0.0/24",
      hosts: [
        { name: "south-1", public: "203.0.113.21", role: { kind: "node", podCIDR: "10.244.3.0/24" } },
        { name: "south-2", public: "203.0.113.22", role: { kind: "node", podCIDR: "10.244.4.0/24" } },
      ],
    },
    {
      name: "home",
      lan: "192.168.1.0/24",
      nat: { address: "198.51.100.7" },
      hosts: [
        {
          name: "home-1",
          role: {
            kind: "node",
            podCIDR: "10.244.5.0/24",
            annotations: { "kilo.squat.ai/persistent-keepalive": String(KEEPALIVE) },
          },
        },
      ],
    },
  ],
  hosts: [
    { name: "api", public: "203.0.113.2", role: { kind: "control-plane" } },
    {
      name: "laptop",
      public: "198.51.100.200",
      role: { kind: "peer", allowedIPs: ["10.5.0.1/32"], persistentKeepalive: KEEPALIVE },
    },
  ],
};

/** The default pool of tunnel addresses. */
export const DEMO_SUBNET = "10.4.0.0/16";

/** A site is a single LAN and needs no encapsulation, and the kernel may lack IPIP. */
export const DEMO_KG_FLAGS = ["--encapsulate=never", "--mesh-granularity=location"];
