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

/** @throws ScenarioError if an address is not a usable IPv4 host address, or is a duplicate */
function checkAddresses(addresses: readonly string[]): void {
  const seen = new Set<string>();
  for (const address of addresses) {
    const parsed = parseAddress(address);
    if (parsed?.family !== 4) throw new ScenarioError(`cannot use address ${address}: not an IPv4 address`);
    if (isLocal(parsed)) throw new ScenarioError(`cannot use address ${address}: it is not routable`);
    if (seen.has(address)) throw new ScenarioError(`cannot use address ${address}: it is used twice`);
    seen.add(address);
  }
}

function checkPublicAddresses(addresses: readonly string[]): void {
  checkAddresses(addresses);
  const own = addresses.find((address) => [INTERNET_ADDRESS, NAME_SERVER_ADDRESS].includes(address));
  if (own !== undefined) throw new ScenarioError(`cannot use address ${own}: it is reserved for the lab`);
}

function checkPublicAddresses6(addresses: readonly string[]): void {
  const seen = new Set<string>();
  for (const address of addresses) {
    const parsed = parseAddress(address);
    if (parsed?.family !== 6 || !isPublic(parsed))
      throw new ScenarioError(`cannot use address ${address}: not a public IPv6 address`);
    if (seen.has(parsed.text)) throw new ScenarioError(`cannot use address ${address}: it is used twice`);
    seen.add(parsed.text);
  }
}

/** Rejects a LAN that contains a public address: its hosts would treat that address as on-link. */
function checkLan(place: string, lan: Prefix, publicAddresses: readonly string[]): void {
  const inside = [INTERNET_ADDRESS, NAME_SERVER_ADDRESS, ...publicAddresses].find((address) => {
    const parsed = parseAddress(address);
    return parsed !== undefined && containsAddress(lan, parsed);
  });
  if (inside === undefined) return;
  throw new ScenarioError(
    `cannot build site ${place}: its LAN ${lan.text} contains the public address ${inside}`,
  );
}

function checkHostAddress(address: string, lan: Prefix): void {
  if (address === lan.base.text || address === lastAddress(lan).text)
    throw new ScenarioError(
      `cannot use address ${address}: it is the network or broadcast address of the LAN`,
    );
}
