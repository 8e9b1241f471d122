/**
 * Finds out whether a relayed tunnel would work directly, without touching it. The agents at both ends exchange
 * datagrams, which the firewall gives WireGuard's port on the wire. Both ends probe, so this also punches holes.
 *
 * A probe has 48 bytes, and starts like a WireGuard data message so that it passes where the tunnel would:
 *
 *     0  4, 0, 0, 0     4  hash of the sender's key     8  eight times 0xff     16  0, or 1 in a reply
 *     17 nonce          32 HMAC-SHA256 of the sender's key and all of this, cut to 16 bytes
 */
import { createHmac, randomBytes, timingSafeEqual } from "node:crypto";
import { createSocket, type RemoteInfo, type Socket } from "node:dgram";
import type { Address } from "../../ip/index.ts";
import { DIRECT_PROBE_PORT, hashText } from "../../mesh/index.ts";
import type { Clock } from "../../runtime/index.ts";
import type { Logger } from "../../telemetry/index.ts";
import type { PublicKey, SocketEndpoint } from "../../wireguard/index.ts";
import { type KeyPair, pairKeys } from "../wireguard/pair-keys.ts";

const AT = { sender: 4, counter: 8, isReply: 16, nonce: 17, mac: 32, end: 48 } as const;
const DATA_MESSAGE = 4;
const WILDCARDS = { 4: "0.0.0.0", 6: "::" } as const;

export class DirectProber {
  readonly #self: KeyPair;
  readonly #deps: { readonly clock: Clock; readonly log: Logger };
  readonly #deriveKey: ReturnType<typeof pairKeys>;
  readonly #port: number;
  /** The shared key of each gateway whose probes are answered. */
  #keys = new Map<PublicKey, string | undefined>();
  /** By bound address. */
  readonly #sockets = new Map<string, Socket>();
  /** Sending on one of these would bind it to a random port, to which the firewall's rules do not apply. */
  readonly #unbound = new WeakSet<Socket>();
  /** By the remote key and the nonce. */
  readonly #pending = new Map<string, () => void>();

  constructor(
    self: KeyPair,
    deps: { readonly clock: Clock; readonly log: Logger },
    port = DIRECT_PROBE_PORT,
  ) {
    this.#self = self;
    this.#deps = deps;
    this.#port = port;
    this.#deriveKey = pairKeys(self, "kilomesh direct probe v1");
  }

  /**
   * The port is open only while a tunnel is relayed.
   * @param addresses where others may probe this host. A reply passes their NAT only if it comes from the same address.
   */
  update(relayed: readonly PublicKey[], addresses: readonly Address[]): void {
    this.#keys = new Map(relayed.map((key) => [key, this.#keys.get(key) ?? this.#deriveKey(key)]));
    const wanted =
      relayed.length === 0 ? [] : [WILDCARDS[4], WILDCARDS[6], ...addresses.map(({ text }) => text)];
    for (const [address, socket] of this.#sockets) {
      if (wanted.includes(address)) continue;
      socket.close();
      this.#sockets.delete(address);
    }
    for (const address of wanted) if (!this.#sockets.has(address)) this.#listen(address);
  }

  /** Whether that gateway's agent answers at the endpoint. */
  probe(remote: PublicKey, { address, port }: SocketEndpoint, timeoutMs: number): Promise<boolean> {
    const nonce = randomBytes(AT.mac - AT.nonce);
    const id = `${remote} ${nonce.toString("hex")}`;
    return new Promise((resolve) => {
      const finish = (isAnswered: boolean) => {
        cancel();
        this.#pending.delete(id);
        resolve(isAnswered);
      };
      const cancel = this.#deps.clock.after(timeoutMs, () => finish(false));
      this.#pending.set(id, () => finish(true));
      this.#send(
        this.#sockets.get(WILDCARDS[address.family]),
        remote,
        { address: address.text, port },
        nonce,
        false,
      );
    });
  }

  /** A socket that cannot be bound is kept, so that it is not tried again until the tunnels are relayed anew. */
  #listen(address: string): void {
    const isIPv6 = address.includes(":");
    const socket = createSocket({ type: isIPv6 ? "udp6" : "udp4", ipv6Only: isIPv6, reuseAddr: true });
    this.#sockets.set(address, socket);
    socket.on("message", (datagram, from) => this.#receive(socket, datagram, from));
    socket.on("error", (error: NodeJS.ErrnoException) => {
      if (error.syscall === "bind") this.#unbound.add(socket);
      if (error.code === "EADDRINUSE" && address === WILDCARDS[4])
        this.#deps.log.warn("cannot probe direct paths, so relayed tunnels stay relayed", { error });
    });
    socket.bind({ address, port: this.#port, exclusive: true });
  }

  #send(
    socket: Socket | undefined,
    remote: PublicKey,
    to: Pick<RemoteInfo, "address" | "port">,
    nonce: Buffer,
    isReply: boolean,
  ) {
    const key = this.#keys.get(remote);
    if (key === undefined || to.port === 0 || !socket || this.#unbound.has(socket)) return;
    const datagram = Buffer.alloc(AT.end).fill(0xff, AT.counter, AT.isReply);
    datagram[0] = DATA_MESSAGE;
    datagram.writeUInt32BE(hashText(this.#self.publicKey), AT.sender);
    datagram[AT.isReply] = Number(isReply);
    nonce.copy(datagram, AT.nonce);
    mac(key, this.#self.publicKey, datagram).copy(datagram, AT.mac);
    socket.send(datagram, to.port, to.address, () => {});
  }

  #receive(socket: Socket, datagram: Buffer, from: RemoteInfo): void {
    if (datagram.length !== AT.end) return;
    for (const [remote, key] of this.#keys) {
      if (key === undefined || hashText(remote) !== datagram.readUInt32BE(AT.sender)) continue;
      if (!timingSafeEqual(mac(key, remote, datagram), datagram.subarray(AT.mac))) continue;
      const nonce = datagram.subarray(AT.nonce, AT.mac);
      if (datagram[AT.isReply]) this.#pending.get(`${remote} ${nonce.toString("hex")}`)?.();
      else this.#send(socket, remote, from, nonce, true);
    }
  }
}

function mac(key: string, sender: PublicKey, datagram: Buffer): Buffer {
  const hmac = createHmac("sha256", Buffer.from(key, "base64"))
    .update(sender)
    .update(datagram.subarray(0, AT.mac));
  return hmac.digest().subarray(0, AT.end - AT.mac);
}
