/** Runs the host compliance suite against a real kernel, with `ip` making the external changes. */
import { createFirewallDriver } from "../../../../src/linux/firewall/driver.ts";
import { createHost, type DeviceDriver, LinkRoles } from "../../../../src/linux/index.ts";
import type { HostSubject } from "../../../../src/linux/testing/host-compliance.test-kit.ts";
import { createUplink, emptyNamespace, ip, settle } from "./namespace.ts";

/** A host with the private link eth0, and this device driver for the mesh link kilo0. */
export function kernelHost(device: DeviceDriver): HostSubject {
  createUplink();
  const links = new LinkRoles({ mesh: "kilo0", private: "eth0" });
  return {
    driver: createHost({ links, device, firewall: createFirewallDriver({ links }) }),
    addForeignRoute: async (destination) => {
      ip(`${family(destination)} route add ${destination} dev eth0${metric(destination)} proto static`);
    },
    removeForeignRoute: async (destination) => {
      ip(`${family(destination)} route del ${destination} dev eth0 proto static`);
    },
    hasForeignRoute: async (destination) =>
      ip(`${family(destination)} route show ${destination} proto static`).includes(" dev eth0"),
    removeOwnRoute: async (destination) => {
      ip(`${family(destination)} route del ${destination} dev kilo0 proto 171`);
    },
    setMeshUp: async (up) => {
      ip(`link set kilo0 ${up ? "up" : "down"}`);
    },
    settle,
    close: async () => {
      await device.remove();
      emptyNamespace();
    },
  };
}

function family(destination: string): "-4" | "-6" {
  return destination.includes(":") ? "-6" : "-4";
}

/** The kernel's default metric for IPv6 routes. */
function metric(destination: string): string {
  return family(destination) === "-6" ? " metric 1024" : "";
}
