import { firewallCompliance } from "./firewall-compliance.test-kit.ts";
import { createMemoryFirewall } from "./memory-firewall.ts";

firewallCompliance("in memory", () => {
  const driver = createMemoryFirewall();
  return {
    driver,
    mutations: () => driver.mutations,
    flush: async () => driver.flushExternally(),
    dropForwarded: async () => driver.setForeignDrops(["a chain"]),
  };
});
