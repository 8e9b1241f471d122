/** The least mesh there is: two places with a node each, and the API server. */
import type { Scenario } from "../../../../src/lab/index.ts";

export function twoPlaces(name: string): Scenario {
  return {
    name,
    places: ["north", "south"].map((place, at) => ({
      name: place,
      lan: `10.${at + 1}.0.0/24`,
      hosts: [
        {
          name: `${place}-1`,
          public: `203.0.113.${at + 1}`,
          role: { kind: "node", podCIDR: `10.244.${at + 1}.0/24` },
        },
      ],
    })),
    hosts: [{ name: "api", public: "203.0.113.200", role: { kind: "control-plane" } }],
  };
}
