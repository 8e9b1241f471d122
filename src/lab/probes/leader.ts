/** Finds a location's active gateway from the WireGuard device of a remote gateway, without asking an agent. */
import { containsAddress, parseAddress, parsePrefix } from "../../ip/index.ts";
import type { LabHost } from "../hosts/host.ts";

/**
 * Returns the node to which `observer` would encrypt a packet for `address`.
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
