/** Changes to how peers identify a host: its WireGuard key and its public address. */
import { existsSync, renameSync, rmSync } from "node:fs";
import { join } from "node:path";
import { LabError } from "../errors.ts";
import type { LabHost } from "../hosts/host.ts";
import type { Lab } from "../lab.ts";
import { DISK_FOLDERS } from "../network/namespace.ts";
import { type FaultDefinition, HOST, healOnce } from "./fault.ts";
import { freshNode } from "./node-object.ts";

export interface KeyFault {
  readonly fault: "key";
  readonly host: string;
}

export interface AddressFault {
  readonly fault: "address";
  /** A host with a public address. */
  readonly host: string;
  readonly address: string;
}

/** Where Kilo and Kilomesh store a node's private key. */
const KEY_FOLDER = "/var/lib/kilo";

export const KEY: FaultDefinition<KeyFault> = {
  description:
    "Restarts kg without its private key file, so that it generates a new key. Healing restarts it with the old key.",
  lasting: true,
  parameters: { host: HOST },
  required: ["host"],
  apply: async (lab, { host: name }) => {
    const host = lab.host(name);
    const file = join(lab.underlay.diskFolder(name, DISK_FOLDERS[KEY_FOLDER] ?? ""), "key");
    if (!existsSync(file)) throw new LabError("missing", `cannot change the key of ${name}: it has none`);
    await withKgStopped(host, () => renameSync(file, `${file}.before`));
    return healOnce(() =>
      withKgStopped(host, () => {
        rmSync(file, { force: true });
        renameSync(`${file}.before`, file);
      }),
    );
  },
};

export const ADDRESS: FaultDefinition<AddressFault> = {
  description:
    "Changes a host's public address and updates its Node object, as a kubelet would. Healing restores the old address.",
  lasting: true,
  parameters: {
    host: HOST,
    address: { type: "string", description: "An unused public IPv4 address, e.g. `203.0.113.99`." },
  },
  required: ["host", "address"],
  apply: async (lab, { host, address }) => {
    lab.host(host);
    const before = lab.underlay.publicAddress(host);
    if (before === undefined)
      throw new LabError("missing", `cannot change the address of ${host}: it has no uplink of its own`);
    await readdress(lab, host, address);
    return healOnce(() => readdress(lab, host, before));
  },
};

async function withKgStopped(host: LabHost, change: () => void): Promise<void> {
  const wasRunning = host.kg?.running === true;
  if (wasRunning) await host.stopKg();
  change();
  if (wasRunning) await host.startKg();
}

async function readdress(lab: Lab, host: string, address: string): Promise<void> {
  await lab.underlay.changeAddress(host, address);
  if (lab.host(host).resolved.spec.role?.kind !== "node") return;
  const { status } = freshNode(lab, host);
  const { addresses } = status as { addresses: unknown };
  const path = `/api/v1/nodes/${host}/status`;
  await lab.controlPlane.api.expect("PATCH", path, { status: { addresses } }, "application/merge-patch+json");
}
