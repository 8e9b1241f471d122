/** Carries failover messages over UDP: to local nodes directly, and to remote gateways inside the tunnels. */
import { createSocket, type Socket } from "node:dgram";
import type { Message } from "../../health/index.ts";
import type { Address, Family } from "../../ip/index.ts";
import type { RouteChecker } from "../../linux/index.ts";
import { type Clock, errorMessage } from "../../runtime/index.ts";
import type { AgentMetrics } from "../status/metrics.ts";
import { Channel, type Identity, REJECTIONS } from "./channel.ts";
import type { Contact, MeshView } from "./view.ts";

/**
 * Node.js reads 32 datagrams in one turn of the event loop. Sending faster to thousands of gateways would
 * overflow the socket with their answers.
 */
const SENDS_PER_TURN = 32;

export interface TransportOptions {
  readonly self: Identity;
  readonly port: number;
  readonly meshLink: string;
  readonly routes: Pick<RouteChecker, "route" | "usesLink">;
  readonly metrics: Pick<AgentMetrics, "rejectedMessages">;
  readonly clock: Clock;
  readonly onMessage: (from: string, message: Message) => void;
}

export class Transport {
  readonly #options: TransportOptions;
  readonly #channel: Channel;
  #mesh: Pick<MeshView, "contacts" | "controlAddress"> | undefined;
  /** The sockets on the port, which also send to local nodes. */
  readonly #listeners = new Map<Family, Socket>();
  readonly #listenErrors = new Map<Family, string>();
  /** Bound to the control address, which selects the own tunnels on a standby. Answers go to the port. */
  #tunnel: { readonly socket: Socket; readonly source: Address } | undefined;
  /** A newer message of the same type replaces one that is still waiting. */
  readonly #queue = new Map<string, { readonly to: string; readonly message: Message }>();
  #nextTurn: NodeJS.Immediate | undefined;

  constructor(options: TransportOptions) {
    this.#options = options;
    this.#channel = new Channel(options.self);
    for (const reason of REJECTIONS) options.metrics.rejectedMessages.add(0, { reason });
  }

  /** Why the port cannot be opened. Each `update` tries again. */
  get listenError(): string | undefined {
    return this.#listenErrors.values().next().value;
  }

  /** The port is open only while there is a contact. */
  update(mesh: Pick<MeshView, "contacts" | "controlAddress"> | undefined): void {
    this.#mesh = mesh;
    this.#channel.setContacts(mesh?.contacts ?? new Map());
    const families = new Set<Family>();
    for (const { address } of mesh?.contacts.values() ?? []) families.add(address.family);
    for (const family of [4, 6] as const) {
      if (families.has(family)) this.#listen(family);
      else this.#stopListening(family);
    }
    if (families.size === 0 || this.#tunnel?.source.text !== mesh?.controlAddress?.text) this.#closeTunnel();
  }

  send(messages: readonly { readonly to: string; readonly message: Message }[]): void {
    for (const each of messages) this.#queue.set(`${each.message.type} ${each.to}`, each);
    if (this.#nextTurn === undefined) this.#flush();
  }

  close(): void {
    this.update(undefined);
    this.#queue.clear();
  }

  #flush(): void {
    let budget = SENDS_PER_TURN;
    for (const [key, { to, message }] of this.#queue) {
      if (budget-- === 0) break;
      this.#queue.delete(key);
      const contact = this.#mesh?.contacts.get(to);
      if (contact) this.#transmit(contact, this.#channel.seal(contact, message));
    }
    this.#nextTurn = this.#queue.size > 0 ? setImmediate(() => this.#flush()) : undefined;
  }

  /** Sends only to the address in the topology, never to a datagram's source, which anyone can forge. */
  #transmit({ address, isLocal }: Contact, datagram: Buffer | undefined): void {
    const socket = isLocal ? this.#listeners.get(address.family) : this.#tunnelTo(address);
    // Without a callback, a failed send is ignored. The failover logic repeats its messages.
    if (datagram) socket?.send(datagram, this.#options.port, address.text);
  }

  /** Undefined if the packet would not enter WireGuard. The barrier would let it take a next hop in the location. */
  #tunnelTo(target: Address): Socket | undefined {
    const { routes, meshLink } = this.#options;
    const source = this.#mesh?.controlAddress;
    if (source === undefined || !routes.usesLink(routes.route(target, source), meshLink)) return undefined;
    if (this.#tunnel !== undefined) return this.#tunnel.socket;
    const socket = udpSocket(source.family).on("error", () => {
      if (this.#tunnel?.socket === socket) this.#closeTunnel();
    });
    this.#tunnel = { socket, source };
    socket.bind({ address: source.text, exclusive: true });
    return this.#tunnel?.socket;
  }

  #closeTunnel(): void {
    this.#tunnel?.socket.close();
    this.#tunnel = undefined;
  }

  #listen(family: Family): void {
    if (this.#listeners.has(family)) return;
    const socket = udpSocket(family);
    this.#listeners.set(family, socket);
    this.#listenErrors.delete(family);
    socket.on("message", (datagram) => this.#receive(datagram));
    socket.on("error", (error: NodeJS.ErrnoException) => {
      if (error.syscall !== "bind" || this.#listeners.get(family) !== socket) return;
      this.#stopListening(family);
      this.#listenErrors.set(family, errorMessage(error));
    });
    socket.bind({ port: this.#options.port, address: family === 4 ? "0.0.0.0" : "::", exclusive: true });
  }

  #stopListening(family: Family): void {
    this.#listeners.get(family)?.close();
    this.#listeners.delete(family);
    this.#listenErrors.delete(family);
  }

  #receive(datagram: Buffer): void {
    const { metrics, clock, onMessage } = this.#options;
    const received = this.#channel.open(datagram, clock.elapsed());
    if ("rejected" in received) metrics.rejectedMessages.add(1, { reason: received.rejected });
    else if ("message" in received) onMessage(received.from.name, received.message);
    else this.#transmit(received.from, received.reply);
  }
}

/** All addresses are literal. Skipping the lookup sends a datagram in the same tick as its route was checked. */
function udpSocket(family: Family): Socket {
  return createSocket({
    type: family === 4 ? "udp4" : "udp6",
    ipv6Only: family === 6,
    lookup: (address, _options, callback) => callback(null, address, family),
  });
}
