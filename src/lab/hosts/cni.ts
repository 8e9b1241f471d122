/** Runs a host's CNI plugin chain as a container runtime does (CNI specification 0.4.0 and 1.0.0). */
import { existsSync, readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { LabError } from "../errors.ts";
import { familyOf } from "../scenario/scenario.ts";
import { pollUntil } from "../wait.ts";
import { type ExecTarget, execute } from "./command.ts";

/** Debian's plugin folder, and the conventional one. */
export const PLUGIN_FOLDERS = ["/usr/lib/cni", "/opt/cni/bin"];

const CONFIGURATION_FOLDER = "/etc/cni/net.d";

export interface Sandbox {
  readonly id: string;
  /** Path of the network namespace on the host. */
  readonly namespace: string;
}

interface PluginConfiguration {
  readonly type: string;
  readonly ipam?: { readonly ranges?: readonly unknown[] } | undefined;
}

interface NetworkConfiguration {
  readonly cniVersion: string;
  readonly name: string;
  readonly plugins: readonly PluginConfiguration[];
}

/**
 * Waits for a CNI configuration with address ranges, as a kubelet does before it starts pods.
 * @throws LabError `timeout`
 */
export async function waitForNetwork(
  target: ExecTarget,
  timeoutMs: number,
  signal?: AbortSignal,
): Promise<void> {
  const hasRanges = () =>
    readConfiguration(target)?.plugins.some(({ ipam }) => ipam?.ranges?.length) ?? false;
  if (await pollUntil(hasRanges, { timeoutMs, intervalMs: 20, signal })) return;
  const reason = readConfiguration(target) === undefined ? "no file" : "no address range in the file";
  throw new LabError("timeout", `cannot attach pods on ${target.name}: ${reason} in ${CONFIGURATION_FOLDER}`);
}

/**
 * Runs CNI ADD, which gives the sandbox `eth0` with addresses and routes.
 * @returns the sandbox's addresses, IPv4 first
 * @throws LabError `cni` with the plugin's output
 */
export async function attach(target: ExecTarget, sandbox: Sandbox): Promise<string[]> {
  const network = requireConfiguration(target);
  let previous: unknown;
  for (const plugin of network.plugins)
    previous = await runPlugin("ADD", target, network, plugin, sandbox, previous);
  const addresses = addressesOf(previous);
  if (addresses.length === 0)
    throw new LabError("cni", `cannot attach a pod on ${target.name}: no address in the result`);
  return addresses;
}

/** Runs CNI DEL, with the plugins in reverse order. */
export async function detach(target: ExecTarget, sandbox: Sandbox): Promise<void> {
  const network = requireConfiguration(target);
  for (const plugin of [...network.plugins].reverse())
    await runPlugin("DEL", target, network, plugin, sandbox, undefined);
}

async function runPlugin(
  command: "ADD" | "DEL",
  target: ExecTarget,
  network: NetworkConfiguration,
  plugin: PluginConfiguration,
  sandbox: Sandbox,
  previous: unknown,
): Promise<unknown> {
  const configuration = {
    cniVersion: network.cniVersion,
    name: network.name,
    ...plugin,
    ...(previous === undefined ? {} : { prevResult: previous }),
  };
  const result = await execute(target, [pluginPath(plugin.type)], {
    input: JSON.stringify(configuration),
    environment: {
      CNI_COMMAND: command,
      CNI_CONTAINERID: sandbox.id,
      CNI_NETNS: sandbox.namespace,
      CNI_IFNAME: "eth0",
      CNI_PATH: PLUGIN_FOLDERS.join(":"),
      CNI_ARGS: "IgnoreUnknown=1",
    },
  });
  if (result.status !== 0) {
    const output = (result.stdout || result.stderr).trim();
    throw new LabError("cni", `cannot run CNI ${command} of ${plugin.type} on ${target.name}: ${output}`);
  }
  return result.stdout.trim() === "" ? previous : JSON.parse(result.stdout);
}

function pluginPath(type: string): string {
  const path = PLUGIN_FOLDERS.map((folder) => join(folder, type)).find((candidate) => existsSync(candidate));
  if (path === undefined) {
    throw new LabError(
      "missing",
      `cannot find CNI plugin ${type} in ${PLUGIN_FOLDERS.join(" or ")} (install containernetworking-plugins)`,
    );
  }
  return path;
}

function requireConfiguration(target: ExecTarget): NetworkConfiguration {
  const found = readConfiguration(target);
  if (found === undefined) throw new LabError("cni", `cannot find a CNI configuration on ${target.name}`);
  return found;
}

/** Reads the first file in name order, as container runtimes do, through the host's mount namespace. */
function readConfiguration(target: ExecTarget): NetworkConfiguration | undefined {
  const folder = `/proc/${target.pid}/root${CONFIGURATION_FOLDER}`;
  const file = readdirSync(folder)
    .filter((name) => name.endsWith(".conflist"))
    .sort()[0];
  if (file === undefined) return undefined;
  return JSON.parse(readFileSync(join(folder, file), "utf8")) as NetworkConfiguration;
}

function addressesOf(result: unknown): string[] {
  const ips = (result as { ips?: readonly { address?: string }[] } | undefined)?.ips ?? [];
  return ips
    .flatMap((ip) => ip.address?.split("/")[0] ?? [])
    .sort((a, b) => familyOf(a).localeCompare(familyOf(b)));
}
