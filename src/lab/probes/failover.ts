/** Observes failover and relays: which gateway is active, and what the agents report. */
import { containsAddress, parseAddress, parsePrefix } from "../../ip/index.ts";
import {
  type AgentReport,
  type FailoverStatus,
  type LiveStatus,
  relayedTunnelsOf,
} from "../../status/index.ts";
import { LabError } from "../errors.ts";
import type { LabHost } from "../hosts/host.ts";
import { pollUntil } from "../wait.ts";

/**
 * Returns the node to which `observer` would encrypt a packet for `address`. It reads the device, and asks no agent.
 * @param keys the public key of each node, by name
 */
export async function observeLeader(
  observer: LabHost,
  address: string,
  keys: ReadonlyMap<string, string>,
): Promise<string | undefined> {
  const target = parseAddress(address);
  const { stdout } = await observer.execute(["wg", "show", "all", "allowed-ips"]);
  const isMatch = (text: string): boolean => {
    const prefix = parsePrefix(text);
    return prefix !== undefined && target !== undefined && containsAddress(prefix, target);
  };
  const [, key] =
    stdout
      .split("\n")
      .map((line) => line.split(/\s+/))
      .find((fields) => fields.slice(2).some(isMatch)) ?? [];
  return [...keys].find(([, candidate]) => candidate === key)?.[0];
}

/** Undefined if the agent does not answer, or is too old for failover. */
export async function readFailoverStatus(node: LabHost): Promise<FailoverStatus | undefined> {
  return (await readLiveStatus(node))?.failover;
}

/**
 * Waits for one standby only, so that a fault can follow a repair before the mesh has settled. The standby
 * must also have a tunnel: until it knows of another location, it is ready only for a leader that is dead on
 * the LAN.
 * @throws LabError `timeout`
 */
export async function waitForStandby(node: LabHost, signal?: AbortSignal): Promise<void> {
  let status: FailoverStatus | undefined;
  const isReady = async (): Promise<boolean> => {
    const live = await readLiveStatus(node);
    status = live?.failover;
    return status?.standby?.ready === true && live?.standbyTunnels !== undefined;
  };
  if (!(await pollUntil(isReady, { timeoutMs: 40_000, intervalMs: 200, signal })))
    throw new LabError("timeout", `${node.name} did not become a ready standby: ${JSON.stringify(status)}`);
}

/** Whether the leader of the node's location has changed in the last milliseconds. */
export async function hasNewLeader(node: LabHost, within: number): Promise<boolean> {
  const live = await readLiveStatus(node);
  const change = live?.failover?.lastChange;
  return live !== undefined && change !== undefined && live.now - change.at < within;
}

/** The relay of each of the node's relayed tunnels, by the other end's name. */
export async function readRelays(node: LabHost): Promise<Map<string, string>> {
  return new Map(relayedTunnelsOf(node.name, await readLiveStatus(node)).map(({ to, via }) => [to, via]));
}

async function readLiveStatus(node: LabHost): Promise<LiveStatus | undefined> {
  const { status, body } = await (await node.prober()).http("http://127.0.0.1:1107/status");
  return status === 200 ? (JSON.parse(body) as AgentReport).live : undefined;
}
