import { firewallCompliance } from "../firewall/compliance.test-kit.ts";
import { createMemoryFirewall } from "./memory-firewall.ts";

firewallCompliance("twin", () => {
  const driver = createMemoryFirewall();
  return {
    driver,
    mutations: () => driver.mutations,
    flush: async () => driver.flushedByOthers(),
    dropForwarded: async () => driver.setForeignDrops(["a chain"]),
  };
});
