/** Applies a `LinkChange` (MTU, addresses, state) in an order that loses neither routes nor packets. */
import { familyBits } from "../../ip/index.ts";
import type { LinkChange } from "../../mesh/index.ts";
import type { ApplyFailure, LinkNames } from "../drivers.ts";
import { createFailure, failureOf } from "../failures.ts";
import { isNetlinkError, type NetlinkRequest, type NetlinkSocket } from "../netlink/index.ts";
import { addAddressRequest, addPassiveAddressRequest, removeAddressRequest } from "./addresses.ts";
import {
  createTunnelRequest,
  type Link,
  mtuRequest,
  promoteSecondariesRequest,
  tunnelLocalRequest,
  upRequest,
} from "./links.ts";
import { LinksByRole } from "./roles.ts";

export interface LinkJob {
  readonly socket: NetlinkSocket;
  readonly role: "mesh" | "tunnel";
  /** The link of `kgctl connect`, whose full-length addresses are ordinary sources. */
  readonly isClient?: boolean;
  readonly change: LinkChange;
  readonly failures: ApplyFailure[];
  /** Called with each state that the link is about to enter, so that its event is not reported as drift. */
  readonly expect: (link: Link) => void;
}

/** Finds the link to change. Records a failure and returns undefined if it is missing. */
export function findForChange(job: LinkJob, names: LinkNames): Link | undefined {
  const name = names.nameOf(job.role) ?? job.role;
  try {
    const link = LinksByRole.read(job.socket, names).owned(job.role);
    if (link !== undefined) return link;
  } catch (error) {
    job.failures.push(failureOf(job.role, name, error));
    return undefined;
  }
  job.failures.push(
    createFailure(job.role, name, "ENODEV", `cannot change link ${name}: there is no such link`),
  );
  return undefined;
}

/** Creates the IPIP link if the change asks for it. Records a failure and returns false if that fails. */
export function createTunnel({ socket, change, failures }: LinkJob, name: string): boolean {
  if (!change.create || change.local === undefined) return true;
  const { text } = change.local;
  try {
    socket.request(createTunnelRequest(name, change.local));
    return true;
  } catch (error) {
    const fail = (code: string, reason: string): void =>
      void failures.push(createFailure("tunnel", name, code, `cannot create link ${name}: ${reason}`));
    if (isNetlinkError(error, "EOPNOTSUPP"))
      fail(
        "EOPNOTSUPP",
        "the kernel does not support IPIP; load the ipip module, or start all agents with --encapsulate=never",
      );
    else if (isNetlinkError(error, "EEXIST"))
      fail(
        "EEXIST",
        `another IPIP device uses the local address ${text}; remove it (see "ip -d link show type ipip")`,
      );
    else failures.push(failureOf("tunnel", name, error));
    return false;
  }
}

/** Sets the MTU and adds the new addresses. Runs before the device is configured. */
export function prepareLink(job: LinkJob, link: Link): void {
  const { create, local, mtu, addAddresses, removeAddresses } = job.change;
  const requests: NetlinkRequest[] = [];
  // Sent separately, because EEXIST here means that another device uses the address and is a real failure.
  if (local !== undefined && !create) send(job, link, [tunnelLocalRequest(link, local)]);
  if (mtu !== undefined) {
    requests.push(mtuRequest(link, mtu));
    job.expect({ ...link, mtu });
  }
  if (addAddresses.length > 0 && removeAddresses.length > 0) requests.push(promoteSecondariesRequest(link));
  for (const cidr of addAddresses) {
    // A link cannot have the same IPv6 address with two prefix lengths, so remove the old one first.
    const replaced = removeAddresses.filter(
      ({ address }) => address.family === 6 && address.text === cidr.address.text,
    );
    // Probe and relay addresses must not become the source of other traffic, which remote gateways would not forward.
    const isPassive = job.role === "mesh" && !job.isClient && cidr.length === familyBits(cidr.address.family);
    const add = isPassive ? addPassiveAddressRequest : addAddressRequest;
    requests.push(...replaced.map((each) => removeAddressRequest(link, each)), add(link, cidr));
  }
  send(job, link, requests, "EEXIST");
}

/** Sets the link up or down and removes the old addresses. Runs after the device is configured. */
export function finishLink(job: LinkJob, link: Link): void {
  const { mtu = link.mtu, up, removeAddresses } = job.change;
  const requests: NetlinkRequest[] = [];
  if (up !== undefined) {
    requests.push(upRequest(link, up));
    job.expect({ ...link, mtu, up });
  }
  requests.push(...removeAddresses.map((cidr) => removeAddressRequest(link, cidr)));
  send(job, link, requests, "EADDRNOTAVAIL");
}

/** Records failures, except for `ignoredCode`, which means that the link was already in that state. */
function send(job: LinkJob, link: Link, requests: readonly NetlinkRequest[], ignoredCode?: string): void {
  try {
    for (const { error } of job.socket.batch(requests)) {
      if (error === undefined || (ignoredCode !== undefined && isNetlinkError(error, ignoredCode))) continue;
      job.failures.push(failureOf(job.role, link.name, error));
    }
  } catch (error) {
    job.failures.push(failureOf(job.role, link.name, error));
  }
}
