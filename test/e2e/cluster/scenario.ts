import type { Scenario } from "../../../src/lab/index.ts";

/**
 * A control plane host on the internet, two nodes in "north", one node behind NAT, and a laptop. The hosts
 * have no lab roles, because real Kubernetes components run on them.
 */
export const CLUSTER: Scenario = {
  name: "real-cluster",
  places: [
    {
      name: "north",
      lan: "10.1.0.0/24",
      hosts: [
        { name: "north-1", public: "203.0.113.11" },
        { name: "north-2", public: "203.0.113.12" },
      ],
    },
    {
      name: "home",
      lan: "192.168.1.0/24",
      nat: { address: "198.51.100.7" },
      hosts: [{ name: "home-1" }],
    },
  ],
  hosts: [
    { name: "api", public: "203.0.113.2" },
    { name: "laptop", public: "192.0.2.77" },
  ],
};
