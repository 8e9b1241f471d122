/**
 * A fake device driver for netlink tests. It keeps the configuration in memory and uses a veth as its link.
 */
import { existsSync } from "node:fs";
import type { DeviceDriver } from "../../../../src/linux/index.ts";
import { applyDeviceChange, type DeviceStatus, EMPTY_DEVICE } from "../../../../src/wireguard/index.ts";
import { ip } from "./namespace.ts";

export function fakeDevice(name: string): DeviceDriver {
  let device: DeviceStatus | undefined;
  const exists = () => existsSync(`/proc/sys/net/ipv4/conf/${name}`);
  return {
    kind: "userspace",
    ensure: async () => {
      if (exists()) return;
      ip(`link add ${name} type veth peer name ${name}p`);
      ip(`link set ${name}p up`);
      device = EMPTY_DEVICE;
    },
    read: async () => (exists() ? device : undefined),
    apply: async (change) => {
      device = applyDeviceChange(device ?? EMPTY_DEVICE, change);
    },
    remove: async () => {
      if (!exists()) return [];
      ip(`link del ${name}`);
      device = undefined;
      return [`link ${name}`];
    },
  };
}
