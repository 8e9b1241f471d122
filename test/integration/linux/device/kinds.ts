/** Which kinds of WireGuard device the suites are declared for. */
import { wireguardOfThisMachine } from "../../../../src/lab/index.ts";

export type DeviceKind = "userspace" | "kernel";

/** All that this machine serves, or only `KILOMESH_DEVICES`, where somebody else tests the other. */
export const KINDS: readonly DeviceKind[] = (["userspace", "kernel"] as const).filter(
  (kind) => isServed(kind) && isWanted(kind),
);

function isServed(kind: DeviceKind): boolean {
  return kind === "userspace" || wireguardOfThisMachine() === "kernel";
}

function isWanted(kind: DeviceKind): boolean {
  const only = process.env.KILOMESH_DEVICES;
  return only === undefined || only === kind;
}
