/** The WireGuard device driver, on top of either the kernel module or wireguard-go. */
import { setTimeout as sleep } from "node:timers/promises";
import { Semaphore } from "../../runtime/index.ts";
import {
  applyDeviceChange,
  type DeviceChange,
  type DeviceStatus,
  EMPTY_DEVICE,
  isEmptyDeviceChange,
  type PublicKey,
  SecretKey,
  withoutReplacedLists,
} from "../../wireguard/index.ts";
import type { DeviceDriver } from "../drivers.ts";
import { requireTools } from "../tools.ts";
import { type DeviceBackend, kernelBackend, removeStaleLinks, userspaceBackend } from "./backend.ts";
import { missingDeviceError, noKernelError } from "./errors.ts";
import { announceChange, handshakeChange, type Move, moveChange, mutingKey } from "./handshake.ts";
import { kernelHasWireguard } from "./kernel.ts";
import { assertPortFree } from "./port-probe.ts";
import { linkExists, POLL_MS } from "./process.ts";
import { isListening, socketPath } from "./uapi-client.ts";

export interface DeviceOptions {
  /** The link name. */
  readonly name: string;
  /**
   * `auto` uses a running wireguard-go, then the kernel module, and otherwise starts wireguard-go. `tunnel`
   * is like `auto`, but waits for another process to start wireguard-go (see `runUserspace`).
   * @default "auto"
   */
  readonly mode?: "auto" | "kernel" | "userspace" | "tunnel" | undefined;
  /**
   * Whether kg creates and removes the device. If false (`--create-interface=false`), the device must already
   * exist, and removal only clears its key and peers.
   * @default true
   */
  readonly create?: boolean | undefined;
  /**
   * With `create: false`, removal leaves the device untouched if this rejects its key.
   * @default accepts any key
   */
  readonly isOwnKey?: ((privateKey: SecretKey) => boolean) | undefined;
  /** Whether setting the private key removes other links that have the same key. @default true */
  readonly removesStaleLinks?: boolean | undefined;
  /** Fail early if this host cannot create the device. Cleanup sets it to false. @default true */
  readonly mustBeCreatable?: boolean | undefined;
  /**
   * Called when the device does not report its peers, a hung wireguard-go is killed, or an old link is
   * removed.
   */
  readonly onWarning?: ((message: string) => void) | undefined;
}

/** A device driver that can also make WireGuard contact its peers. */
export interface WireguardDriver extends DeviceDriver {
  /**
   * Initiates a handshake with each of these peers that has an endpoint and has never completed one. It
   * removes and re-adds them, which bypasses WireGuard's 5 s retry interval. Call it while the link is up,
   * and at most once a second, so that responses can arrive. Resolves to the number of peers contacted.
   */
  renew(publicKeys: Iterable<PublicKey>, signal: AbortSignal): Promise<number>;
  /**
   * Sends a packet to each of these peers that has an endpoint, so that it learns this host's current
   * address. Sessions are preserved. Resolves to the number of peers contacted.
   */
  announce(publicKeys: Iterable<PublicKey>, signal: AbortSignal): Promise<number>;
  /** Moves a peer to another endpoint and contacts it there. Resolves when packets from its old relay count again. */
  move(move: Move, signal: AbortSignal): Promise<void>;
  /** Closes sockets without changing the device. Idempotent. */
  close(): void;
}

/**
 * Selects a backend and creates the driver, without changing the host. If the device could not be created
 * later, throws `MissingToolError` (no wireguard-go) or `DEVICE_NO_KERNEL` (no module). Modes that need
 * netlink may throw AddonError.
 */
export async function createDeviceDriver(options: DeviceOptions): Promise<WireguardDriver> {
  const { name, onWarning, mode } = options;
  const kind = await chooseKind(options);
  const removeStale: RemoveStaleLinks = async (key) =>
    options.create === false || options.removesStaleLinks === false ? [] : removeStaleLinks(name, key);
  if (kind === "kernel") return new WireguardDevice(options, kernelBackend(name), removeStale);
  const onKilled = (message: string): void => onWarning?.(message);
  const create = (options.create ?? true) && mode !== "tunnel";
  const backend = userspaceBackend(name, create ? { onKilled } : {});
  return new WireguardDevice({ ...options, create }, backend, removeStale);
}

async function chooseKind(options: DeviceOptions): Promise<"kernel" | "userspace"> {
  const { name, mode = "auto", create = true, mustBeCreatable = true } = options;
  if (mode !== "kernel" && (await isListening(socketPath(name)))) return "userspace";
  const hasModule = mode !== "userspace" && kernelHasWireguard();
  const kind = mode === "auto" || mode === "tunnel" ? (hasModule ? "kernel" : "userspace") : mode;
  if (!create || !mustBeCreatable || (mode === "tunnel" && kind === "userspace")) return kind;
  if (kind === "userspace") requireTools(["wireguard-go"]);
  else if (!hasModule) throw noKernelError(name);
  return kind;
}

/** Creates the driver with a given backend, for tests. @internal */
export function createDriverWithBackend(options: DeviceOptions, backend: DeviceBackend): WireguardDriver {
  return new WireguardDevice(options, backend);
}

/** How long to wait for an existing link's wireguard-go to respond. */
const STARTUP_GRACE_MS = 2_000;

/** Longer than a round trip through a relay. */
const MUTE_MS = 1_000;

/** Setting an all-zero key removes the key. */
const NO_KEY = SecretKey.fromBytes(new Uint8Array(32));

/** The same as the request timeout of the backends. */
const CLEAR_TIMEOUT_MS = 5_000;

/** Removes other links that have this key, and resolves to their names. */
type RemoveStaleLinks = (privateKey: SecretKey) => Promise<readonly string[]>;

class WireguardDevice implements WireguardDriver {
  readonly kind: "kernel" | "userspace";
  readonly #name: string;
  readonly #backend: DeviceBackend;
  readonly #create: boolean;
  readonly #isTunnel: boolean;
  readonly #isOwnKey: (privateKey: SecretKey) => boolean;
  readonly #onWarning: (message: string) => void;
  readonly #removeStaleLinks: RemoveStaleLinks;
  /** Initiating handshakes is a read-modify-write, so changes must not overlap. */
  readonly #lock = new Semaphore(1);
  /** Overlapping reads that time out would make a device look hung too early. */
  readonly #readLock = new Semaphore(1);
  /**
   * Some userspace implementations accept peers but report none. Checked once, after the first peers are
   * added.
   */
  #readback: "unknown" | "usable" | "unusable" = "unknown";
  /** The applied configuration, which replaces the device's own report while that is unusable. */
  #applied: DeviceStatus = EMPTY_DEVICE;
  /** The temporary peers of `move`. Readers see one only if it is left over, and a reconcile then removes it. */
  readonly #hidden = new Set<PublicKey>();

  constructor(
    options: DeviceOptions,
    backend: DeviceBackend,
    removeStale: RemoveStaleLinks = async () => [],
  ) {
    this.kind = backend.kind;
    this.#name = options.name;
    this.#backend = backend;
    this.#create = options.create ?? true;
    this.#isTunnel = options.mode === "tunnel";
    this.#isOwnKey = options.isOwnKey ?? (() => true);
    this.#onWarning = options.onWarning ?? (() => undefined);
    this.#removeStaleLinks = removeStale;
  }

  ensure(signal: AbortSignal): Promise<void> {
    return this.#serialize(async () => {
      if (this.#create) return this.#backend.ensure(signal);
      if (!(await this.#waitForDevice(signal)))
        throw missingDeviceError(this.#name, this.#isTunnel ? "tunnel" : this.kind);
    }, signal);
  }

  /** Sees all earlier changes. Later ones do not wait for it, because a large device takes long to read. */
  async read(): Promise<DeviceStatus | undefined> {
    await this.#serialize(async () => {});
    const hidden = [...this.#hidden];
    const device = await this.#read();
    hidden.push(...this.#hidden);
    if (device === undefined || hidden.length === 0) return device;
    return { ...device, peers: device.peers.filter(({ publicKey }) => !hidden.includes(publicKey)) };
  }

  apply(change: DeviceChange, signal: AbortSignal): Promise<void> {
    return this.#serialize(() => this.#apply(change, signal), signal);
  }

  remove(): Promise<readonly string[]> {
    return this.#serialize(() => (this.#create ? this.#remove() : this.#clear()));
  }

  renew(publicKeys: Iterable<PublicKey>, signal: AbortSignal): Promise<number> {
    return this.#serialize(() => this.#renew(publicKeys, signal), signal);
  }

  announce(publicKeys: Iterable<PublicKey>, signal: AbortSignal): Promise<number> {
    return this.#serialize(() => this.#announce(publicKeys, signal), signal);
  }

  async move(move: Move, signal: AbortSignal): Promise<void> {
    const publicKey = move.leaves && mutingKey(move.leaves);
    if (publicKey !== undefined) this.#hidden.add(publicKey);
    try {
      await this.#serialize(async () => {
        const device = await this.#read();
        if (device !== undefined) await this.#backend.set(moveChange(device, move), signal);
      }, signal);
      if (publicKey !== undefined) await sleep(MUTE_MS, undefined, { signal });
    } finally {
      // Also after an abort, because the address would stay unusable until an agent runs again.
      if (publicKey !== undefined)
        await this.#serialize(() =>
          this.#backend.set(
            { peers: [{ kind: "remove", publicKey }] },
            AbortSignal.timeout(CLEAR_TIMEOUT_MS),
          ),
        ).finally(() => this.#hidden.delete(publicKey));
    }
  }

  close(): void {
    this.#backend.close();
  }

  /** Runs the operation after all earlier ones, unless the signal has aborted by then. */
  #serialize<T>(operation: () => Promise<T>, signal?: AbortSignal): Promise<T> {
    return this.#lock.run(() => {
      signal?.throwIfAborted();
      return operation();
    });
  }

  /**
   * wireguard-go creates its link a few milliseconds before its socket, and the link event triggers this
   * call.
   */
  async #waitForDevice(signal: AbortSignal): Promise<boolean> {
    const deadline = performance.now() + STARTUP_GRACE_MS;
    while ((await this.#backend.read()) === undefined) {
      if (!linkExists(this.#name) || performance.now() > deadline) return false;
      await sleep(POLL_MS, undefined, { signal });
    }
    return true;
  }

  async #read(): Promise<DeviceStatus | undefined> {
    const seen = await this.#readLock.run(() => this.#backend.read());
    if (seen === undefined) this.#reset();
    // A device without a key was recreated, so the configuration applied earlier no longer describes it.
    if (seen?.privateKey === undefined || this.#readback !== "unusable") return seen;
    return this.#applied;
  }

  async #apply(change: DeviceChange, signal: AbortSignal): Promise<void> {
    if (isEmptyDeviceChange(change)) return;
    if (change.privateKey !== undefined) await this.#removeStale(change.privateKey);
    if (change.listenPort !== undefined) await this.#checkPort(change.listenPort);
    await this.#backend.set(withoutReplacedLists(change), signal);
    if (this.#readback === "usable") return;
    this.#applied = applyDeviceChange(this.#applied, change);
    if (this.#readback === "unknown") await this.#checkReadback(change);
  }

  async #remove(): Promise<readonly string[]> {
    const removed = await this.#backend.remove();
    this.#reset();
    return removed ? [`WireGuard link ${this.#name} (${this.kind})`] : [];
  }

  /** Clears the key and peers of a device that kg did not create. */
  async #clear(): Promise<readonly string[]> {
    const device = await this.#backend.read();
    if (device === undefined) return [];
    const { privateKey } = device;
    if (privateKey === undefined ? device.peers.length === 0 : !this.#isOwnKey(privateKey)) return [];
    const peers = device.peers.map(({ publicKey }) => ({ kind: "remove" as const, publicKey }));
    await this.#backend.set({ privateKey: NO_KEY, peers }, AbortSignal.timeout(CLEAR_TIMEOUT_MS));
    this.#reset();
    return [`key and peers of WireGuard link ${this.#name} (the link is kept because kg did not create it)`];
  }

  async #renew(publicKeys: Iterable<PublicKey>, signal: AbortSignal): Promise<number> {
    const device = await this.#read();
    // Without readback, no peer appears to have a handshake, and re-adding them would keep ending sessions.
    if (device === undefined || this.#readback === "unusable") return 0;
    const change = handshakeChange(device, publicKeys);
    if (change.peers.length > 0) await this.#backend.set(change, signal);
    return countPeers(change);
  }

  async #announce(publicKeys: Iterable<PublicKey>, signal: AbortSignal): Promise<number> {
    const device = await this.#read();
    if (device === undefined) return 0;
    const change = announceChange(device, publicKeys);
    if (change.peers.length > 0) await this.#backend.set(change, signal);
    return countPeers(change);
  }

  /** Skips the check if the device itself already holds the port. */
  async #checkPort(listenPort: number): Promise<void> {
    const device = await this.#backend.read();
    if (device !== undefined && device.listenPort !== listenPort)
      await assertPortFree(this.#name, listenPort);
  }

  /** Runs only when the key is set, so that the old link carries traffic for as long as possible. */
  async #removeStale(privateKey: SecretKey): Promise<void> {
    for (const link of await this.#removeStaleLinks(privateKey))
      this.#onWarning(`removed WireGuard link ${link}: it had this host's key, which ${this.#name} now uses`);
  }

  async #checkReadback(change: DeviceChange): Promise<void> {
    const added = change.peers.filter((peer) => peer.kind === "add");
    if (added.length === 0) return;
    const seen = await this.#backend.read();
    if (seen === undefined) return;
    if (seen.peers.length > 0) {
      this.#readback = "usable";
      this.#applied = EMPTY_DEVICE;
      return;
    }
    this.#readback = "unusable";
    this.#onWarning(
      `cannot read back ${this.#name}: the device accepted ${added.length} peers but reports none; continuing with the applied configuration, without handshake times or learned endpoints`,
    );
  }

  #reset(): void {
    this.#readback = "unknown";
    this.#applied = EMPTY_DEVICE;
  }
}

function countPeers(change: DeviceChange): number {
  return new Set(change.peers.map((peer) => peer.publicKey)).size;
}
