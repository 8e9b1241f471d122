/** Tracks which parts of dual-stack routing this host refuses, so that the next plan does without them. */
import type { ApplyFailure, HostDriver } from "../../linux/index.ts";
import {
  type NodeObject,
  type Plan,
  reportsVxlanFailure,
  type Unavailable,
  versionWithVxlanFailure,
} from "../../mesh/index.ts";

const OPTIONAL_PARTS: readonly ApplyFailure["part"][] = ["vxlan", "private", "loopback"];

/** One message for all routes, so that it stays the same while they come and go. */
const ROUTES_REFUSED =
  "cannot add IPv6 routes: IPv6 is disabled on their link; set disable_ipv6=0 for it, and in net.ipv6.conf.default";

/** Such a failure is reported as a problem, and does not make the agent unready. */
export function isOptional(failure: ApplyFailure): boolean {
  return OPTIONAL_PARTS.includes(failure.part) || isIPv6Disabled(failure);
}

function isIPv6Disabled({ part, code }: ApplyFailure): boolean {
  return part === "route" && code === "EACCES";
}

export class DualStackSupport {
  unavailable: Unavailable = {};
  #forwardingError: string | undefined;
  #lacksVxlan: boolean | undefined;

  /**
   * Tells neighbours not to send VXLAN packets that this host cannot receive. Until its first attempt, a restarted
   * agent repeats what its Node says.
   */
  announcedVersion(version: string, node: NodeObject): string {
    this.#lacksVxlan ??= reportsVxlanFailure(node);
    return this.#lacksVxlan ? versionWithVxlanFailure(version) : version;
  }

  /** Call it before the CNI file is written: the bridge plugin enables forwarding without `accept_ra`. */
  enableForwarding(host: HostDriver, { forwardsIPv6 }: Plan): void {
    this.#forwardingError = forwardsIPv6 ? host.enableIPv6Forwarding() : undefined;
  }

  /** Every reconcile retries what failed. Returns whether the plan is now outdated. */
  record(failures: readonly ApplyFailure[]): boolean {
    const before = JSON.stringify([this.unavailable, this.#lacksVxlan]);
    const parts = failures.filter(({ part }) => OPTIONAL_PARTS.includes(part));
    this.unavailable = {
      ...(failures.some(isIPv6Disabled) && { routes: ROUTES_REFUSED }),
      ...Object.fromEntries(parts.map(({ part, message }) => [part, message])),
      ...(this.#forwardingError !== undefined && { forwarding: this.#forwardingError }),
    };
    this.#lacksVxlan = this.unavailable.vxlan !== undefined;
    return JSON.stringify([this.unavailable, this.#lacksVxlan]) !== before;
  }
}
