/** The interfaces of the host driver and of the drivers that it is composed of. */
import type { Address, Family, InterfaceAddress } from "../ip/index.ts";
import type {
  CniState,
  Firewall,
  FirewallChange,
  ForeignRouting,
  ForwardedPacket,
  HostAddress,
  HostChanges,
  HostState,
  LinkRole,
  PathMtu,
} from "../mesh/index.ts";
import type { DeviceChange, DeviceStatus } from "../wireguard/index.ts";

/** Maps link roles to names. The `private` link can change at runtime, so drivers must not cache it. */
export interface LinkNames {
  nameOf(role: LinkRole): string | undefined;
  roleOf(name: string): LinkRole | undefined;
}

/** Creates, configures and removes the WireGuard device. The host driver sets addresses, MTU and flags. */
export interface DeviceDriver {
  /** `kernel`: the WireGuard module. `userspace`: a wireguard-go that outlives this process. */
  readonly kind: "kernel" | "userspace";
  /**
   * Creates the link, and starts wireguard-go where needed. Resolves when the device can be configured. An
   * existing device is adopted unchanged.
   */
  ensure(signal: AbortSignal): Promise<void>;
  /** Resolves to undefined if the device does not exist. */
  read(): Promise<DeviceStatus | undefined>;
  /** Leaves settings and peers that the change does not mention untouched. */
  apply(change: DeviceChange, signal: AbortSignal): Promise<void>;
  /** Removes the link and stops its wireguard-go. Resolves to descriptions of what was removed. */
  remove(): Promise<readonly string[]>;
}

/** Manages kg's nftables table. */
export interface FirewallDriver {
  /** Resolves to undefined if the table is missing or another program changed its chains or rules. */
  read(): Promise<Firewall | undefined>;
  /** Applies the change in one atomic transaction. */
  apply(change: FirewallChange, signal: AbortSignal): Promise<void>;
  /** Removes the table. Resolves to descriptions of what was removed. */
  remove(): Promise<readonly string[]>;
  /**
   * Describes the foreign chains that would drop one of these packets, taking earlier accept rules into
   * account. Without packets, finds the chains that drop unconditionally.
   */
  foreignForwardDrops(packets?: readonly ForwardedPacket[]): Promise<readonly string[]>;
  /**
   * Calls `listener` shortly after the result of `foreignForwardDrops` may have changed. Changes to
   * iptables-legacy emit no events and are not reported. Returns a function that unsubscribes.
   */
  watchForeign(listener: () => void): () => void;
  /** Calls `listener` when another program changes the table. Returns a function that unsubscribes. */
  watch(listener: () => void): () => void;
  close(): void;
}

/** kg's part of the CNI configuration file. */
export interface CniFile {
  /** Resolves to undefined if the file is missing or unreadable. */
  read(): Promise<CniState | undefined>;
  /** Writes the ranges and MTU atomically. Resolves to whether the file changed. */
  write(state: CniState): Promise<boolean>;
  /** The path of another network's file that container runtimes would use instead of this one. */
  earlierFile?(): Promise<string | undefined>;
  /** Removes the file only if some version of kg wrote all of it and it has not been edited since. */
  remove(): Promise<"removed" | "kept" | "missing">;
}

/** Reads and changes the network configuration of a host. */
export interface HostDriver {
  /** Reads what kg owns on the host. An unreadable firewall or CNI file counts as missing. */
  read(): Promise<HostState>;
  /**
   * Applies the changes in the order that `HostChanges` documents, and resolves to the failures. A failed
   * operation does not stop the others. Throws only if `signal` is aborted.
   */
  apply(changes: HostChanges, signal: AbortSignal): Promise<readonly ApplyFailure[]>;
  /**
   * The number of mutating kernel calls so far. Each link, address, route or rule operation, device change
   * and firewall transaction counts as one.
   */
  readonly mutations: number;
  /** Reads only the WireGuard device, for handshakes and learned endpoints. Cheaper than `read`. */
  readDevice(): Promise<DeviceStatus | undefined>;
  facts(): Promise<HostFacts>;
  /**
   * The MTU of the route to each address, or undefined if it has none outside the mesh. The results are
   * cached. `watch` keeps them current, and reports when one changes.
   */
  pathMtus(addresses: readonly Address[]): readonly (PathMtu | undefined)[];
  /** The path MTU that ICMP errors have taught the kernel, for UDP packets from this address and port. */
  learnedMtu(target: Address, source: Address | undefined, port: number): number | undefined;
  /** See `FirewallDriver`. This spawns processes, so repeat it only when `watchForwarding` fires. */
  foreignForwardDrops(packets?: readonly ForwardedPacket[]): Promise<readonly string[]>;
  /** Whether the host forwards IPv4 packets (net.ipv4.ip_forward). */
  forwardsPackets(): Promise<boolean>;
  /** Keeps the routes from router advertisements. Returns why it failed, or undefined. */
  enableIPv6Forwarding(): string | undefined;
  /**
   * Calls `listener` when the result of `foreignForwardDrops` or `forwardsPackets` may have changed. Returns
   * a function that unsubscribes.
   */
  watchForwarding(listener: () => void): () => void;
  /** Sets the link with the role `private`. Undefined means that the host has none. */
  setPrivateLink(name: string | undefined): void;
  /** Calls `listener` when another program changes what kg owns. Returns a function that unsubscribes. */
  watch(listener: (event: DriftEvent) => void): () => void;
  /** Removes kg's routes, rules, firewall and links. Keeps the CNI file and the key. */
  removeEverything(): Promise<Removal>;
  /** Stops events and closes sockets without changing the host. Idempotent. */
  close(): void;
}

/**
 * A hint to read the host again.
 *
 * - `links`: a link or address changed. The kernel may have removed IPv4 routes with it, without an event.
 * - `foreign`: another program changed a route or rule of its own. Those of kg are intact.
 * - `overrun`: events were lost, so anything may have changed.
 */
export interface DriftEvent {
  readonly kind: "links" | "routes" | "rules" | "firewall" | "foreign" | "overrun";
}

/** An operation that failed. */
export interface ApplyFailure {
  readonly part:
    | "mesh"
    | "device"
    | "tunnel"
    | "vxlan"
    | "route"
    | "rule"
    | "firewall"
    | "cni"
    | "address"
    | HostAddress["link"];
  /** The object of the operation, such as a formatted route. */
  readonly subject: string;
  /** A stable code: an errno name such as `EEXIST`, or an error code of this module. */
  readonly code: string;
  /** In the form "cannot X: reason". */
  readonly message: string;
  readonly cause?: unknown;
}

/** The result of a cleanup: one line for each removed object, and the failures. */
export interface Removal {
  readonly removed: readonly string[];
  readonly failures: readonly ApplyFailure[];
}

/** The parts of the host that kg does not own, but plans with. */
export interface HostFacts {
  readonly links: readonly LinkFact[];
  /**
   * The best default route of the main table, preferring IPv4. kg's own routes and multipath routes are
   * ignored. `mtu` is the smaller of the link's and the route's own.
   */
  readonly defaultRoute?:
    | {
        readonly link: string;
        readonly mtu: number;
        readonly family: Family;
        readonly gateway?: Address | undefined;
      }
    | undefined;
  readonly foreign: ForeignRouting;
  /** See `CniFile`. */
  readonly earlierCniFile?: string | undefined;
}

export interface LinkFact {
  readonly index: number;
  readonly name: string;
  /** The rtnetlink kind, such as `wireguard` or `veth`. Undefined for physical links and loopback. */
  readonly kind?: string | undefined;
  readonly up: boolean;
  readonly loopback: boolean;
  readonly mtu: number;
  /** The index of the bridge or bond that this link is attached to. */
  readonly master?: number | undefined;
  readonly addresses: readonly InterfaceAddress[];
  /** The UDP destination port of a VXLAN or Geneve link. */
  readonly port?: number | undefined;
}
