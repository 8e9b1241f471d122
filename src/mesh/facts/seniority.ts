/** Decides which of two conflicting objects is the incumbent. */
import { compareNames } from "../topology/order.ts";

/** A Node or a Peer. */
export interface Claimant {
  readonly name: string;
  /** Unix milliseconds. An object without one has not been created yet, and so is newer than all others. */
  readonly createdAt?: number | undefined;
  /** The node announces a tunnel address, so it leads its segment or did until a moment ago. */
  readonly holdsTunnelAddress?: boolean | undefined;
}

export function creationTime(metadata: { readonly creationTimestamp?: string | undefined }) {
  const time = Date.parse(metadata.creationTimestamp ?? "");
  return Number.isNaN(time) ? undefined : time;
}

export function isOlder(a: Claimant, b: Claimant): boolean {
  return (a.createdAt ?? Infinity) < (b.createdAt ?? Infinity);
}

export function compareAge(a: Claimant, b: Claimant): number {
  return Number(isOlder(b, a)) - Number(isOlder(a, b));
}

/** Older first. Creation times have a resolution of one second, so a held tunnel address breaks ties. */
export function compareTenure(a: Claimant, b: Claimant): number {
  return compareAge(a, b) || Number(b.holdsTunnelAddress === true) - Number(a.holdsTunnelAddress === true);
}

/** A total order with the incumbent first. */
export function compareSeniority(a: Claimant, b: Claimant): number {
  return compareTenure(a, b) || compareNames(a, b);
}
