/** The smallest mesh: two locations with one node each, and the API server. */
import type { Scenario } from "../../../../src/lab/index.ts";

export function twoLocations(name: string): Scenario {
  return {
    name,
    places: ["north", "south"].map((location, at) => ({
      name: location,
      lan: `10.${at + 1}.0.0/24`,
      hosts: [
        {
          name: `${location}-1`,
          public: `203.0.113.${at + 1}`,
          role: { kind: "node", podCIDR: `10.244.${at + 1}.0/24` },
        },
      ],
    })),
    hosts: [{ name: "api", public: "203.0.113.200", role: { kind: "control-plane" } }],
  };
}
