/** Tracks which parts of dual-stack routing this host refuses, so that the next plan does without them. */
import type { ApplyFailure, HostDriver } from "../../linux/index.ts";
import {
  agentInfoOf,
  type DiscoveredAddresses,
  type MeshOptions,
  type NodeObject,
  needsVxlan,
  nodeFacts,
  type Plan,
  type Unavailable,
  type VxlanSupport,
  type VxlanTrials,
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

/** Whether the host uses the VXLAN link for IPv6 once it has neighbours. A new Node has no internal IP annotation yet. */
export function hostNeedsVxlan(
  node: NodeObject,
  discovered: DiscoveredAddresses,
  options: MeshOptions,
): boolean {
  const { internalIPs, podCIDRs } = nodeFacts(node, { ...options, mode: "kilomesh" }).facts;
  const internalIP = internalIPs[0] ?? discovered.internalIP;
  return needsVxlan(options, [...podCIDRs.map(({ family }) => family), internalIP?.address.family]);
}

export class DualStackSupport {
  unavailable: Unavailable = {};
  #forwardingError: string | undefined;
  #lacksVxlan: boolean | undefined;

  /**
   * Tells neighbours not to send VXLAN packets that this host cannot receive, or may not while it is on trial.
   * Until its first attempt, a restarted agent repeats what its Node says.
   */
  vxlanSupport(
    node: NodeObject,
    uses: Record<keyof VxlanTrials, boolean>,
    trials: VxlanTrials,
  ): VxlanSupport {
    const previous = agentInfoOf(node).vxlan;
    this.#lacksVxlan ??= previous.isRefused && !previous.answersProbes;
    const isOnTrial = uses.forIPv6 && trials.forIPv6;
    return {
      isRefused: this.#lacksVxlan || isOnTrial,
      answersProbes: (uses.forIPv6 || uses.forAll) && !this.#lacksVxlan,
      isOnTrial,
      ...(uses.forAll && { forAll: trials.forAll ? "trial" : "active" }),
    };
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
