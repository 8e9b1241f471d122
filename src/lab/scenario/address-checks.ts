/** What addresses of a scenario may be: hosts' own, each once. What breaks a rule here would be built, and then nobody would reach it. Pure. */
import {
  containsAddress,
  isLocal,
  isPublic,
  lastAddress,
  type Prefix,
  parseAddress,
} from "../../ip/index.ts";
import { ScenarioError } from "../errors.ts";
import { INTERNET_ADDRESS, NAME_SERVER_ADDRESS } from "../internet-addresses.ts";

/** @throws ScenarioError when one is no IPv4 address of a host, or used twice */
export function checkAddresses(addresses: readonly string[]): void {
  const seen = new Set<string>();
  for (const address of addresses) {
    const parsed = parseAddress(address);
    if (parsed?.family !== 4) throw new ScenarioError(`cannot use address ${address}: not an IPv4 address`);
    if (isLocal(parsed)) throw new ScenarioError(`cannot use address ${address}: no host is reached by it`);
    if (seen.has(address)) throw new ScenarioError(`cannot use address ${address}: it is used twice`);
    seen.add(address);
  }
}

/** @throws ScenarioError as `checkAddresses`, and when one is the internet's own */
export function checkPublicAddresses(addresses: readonly string[]): void {
  checkAddresses(addresses);
  const own = addresses.find((address) => [INTERNET_ADDRESS, NAME_SERVER_ADDRESS].includes(address));
  if (own !== undefined) throw new ScenarioError(`cannot use address ${own}: it is the lab's internet's own`);
}

/** @throws ScenarioError when one is no public IPv6 address, or used twice */
export function checkPublicAddresses6(addresses: readonly string[]): void {
  const seen = new Set<string>();
  for (const address of addresses) {
    const parsed = parseAddress(address);
    if (parsed?.family !== 6 || !isPublic(parsed))
      throw new ScenarioError(`cannot use address ${address}: not a public IPv6 address`);
    if (seen.has(parsed.text)) throw new ScenarioError(`cannot use address ${address}: it is used twice`);
    seen.add(parsed.text);
  }
}

/** @throws ScenarioError when the hosts of a LAN would look for a public address in it */
export function checkLan(place: string, lan: Prefix, publicAddresses: readonly string[]): void {
  const inside = [INTERNET_ADDRESS, NAME_SERVER_ADDRESS, ...publicAddresses].find((address) => {
    const parsed = parseAddress(address);
    return parsed !== undefined && containsAddress(lan, parsed);
  });
  if (inside === undefined) return;
  throw new ScenarioError(
    `cannot build place ${place}: ${inside} is public and lies in its LAN (${lan.text})`,
  );
}

/** @throws ScenarioError for the addresses of a LAN that no host has */
export function checkHostAddress(address: string, lan: Prefix): void {
  if (address === lan.base.text || address === lastAddress(lan).text)
    throw new ScenarioError(
      `cannot use address ${address}: the first and the last one of a LAN are no host's`,
    );
}
