/** The kinds of WireGuard device that the suites run against. */
import { detectWireguard } from "../../../../src/lab/index.ts";

export type DeviceKind = "userspace" | "kernel";

/** All kinds that this machine supports. `KILOMESH_DEVICES` restricts them to one. */
export const KINDS: readonly DeviceKind[] = (["userspace", "kernel"] as const).filter(
  (kind) => isSupported(kind) && isSelected(kind),
);

function isSupported(kind: DeviceKind): boolean {
  return kind === "userspace" || detectWireguard() === "kernel";
}

function isSelected(kind: DeviceKind): boolean {
  const only = process.env.KILOMESH_DEVICES;
  return only === undefined || only === kind;
}
