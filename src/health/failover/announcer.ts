/** Spreads this node's claim, and exchanges hellos that repair missed claims and show that messages pass. */
import { audienceOf, type Context, isLocal, offsetOf, sample } from "./context.ts";
import { NEVER } from "./probes.ts";
import { Repeater } from "./repeater.ts";
import type { Message } from "./types.ts";

const GATEWAY_HELLO_MS = 5_000;
const FOLLOWER_HELLO_MS = 30_000;

/** A standby that lacks an answer tries other nodes sooner. */
const SEARCH_HELLO_MS = 1_000;

/** Without an answer from any remote gateway for this long, messages count as blocked. */
const REMOTE_SILENCE_MS = 30_000;

/** A node that starts asks this many remote gateways for their claims. The Nodes record the others. */
const GREETED_REMOTES = 16;
const GREETING_ATTEMPTS = 20;

const REPLIES: ReadonlySet<Message["type"]> = new Set([
  "ack",
  "changing",
  "no-carrier",
  "prepared",
  "reachable",
  "unreachable",
]);

export class Announcer {
  readonly #context: Context;
  readonly #announcements = new Repeater();
  readonly #greetings = new Repeater();
  /** The epoch that is being announced, or 0. */
  #epoch = 0;
  /** The key of each node that has been sent the announcement. */
  #audience = new Map<string, string | undefined>();
  #helloAt: number;
  #lastHelloAt: number;
  #turn: number;
  #hasLocalReply: boolean;
  #remoteReplyAt = NEVER;

  constructor(context: Context, now: number) {
    this.#context = context;
    this.#hasLocalReply = context.restored.size > 0;
    this.#turn = offsetOf(context.view.self);
    this.#helloAt = now + SEARCH_HELLO_MS;
    this.#lastHelloAt = now;
  }

  get wakeAt(): number {
    return Math.min(this.#helloAt, this.#announcements.wakeAt, this.#greetings.wakeAt);
  }

  get unacknowledged(): number {
    return this.#announcements.size;
  }

  /** Call it when this node starts or becomes a gateway. */
  greet(now: number): void {
    const { self, local, remote } = this.#context.view;
    const remotes = sample(remote, this.#turn, GREETED_REMOTES).flatMap(({ gateways, elected }) =>
      gateways.length > 0 ? gateways : [elected],
    );
    const names = [
      ...local.gateways,
      ...(local.gateways.includes(self) || local.elected === self ? remotes : []),
    ];
    for (const name of names.slice(0, GREETED_REMOTES)) if (name !== self) this.#greetings.add(name, now);
    this.#helloAt = Math.min(this.#helloAt, now + SEARCH_HELLO_MS);
  }

  /** Call it when the view or a local claim has changed. */
  update(now: number): void {
    const { claims, view, leader } = this.#context;
    const epoch = leader === view.self ? claims.winner(view.local).epoch : 0;
    if (epoch !== this.#epoch) {
      this.#epoch = epoch;
      this.#announcements.clear();
      this.#audience.clear();
    }
    if (epoch === 0) return;
    const known = this.#audience;
    const { forwarding, standbys } = audienceOf(this.#context);
    this.#audience = new Map(
      [...forwarding, ...standbys].map((name) => [name, claims.find(name)?.member.key]),
    );
    for (const [name, key] of this.#audience) if (known.get(name) !== key) this.#announcements.add(name, now);
    for (const name of known.keys()) if (!this.#audience.has(name)) this.#announcements.delete(name);
  }

  receive(from: string, message: Message, now: number): void {
    if (REPLIES.has(message.type)) {
      this.#greetings.delete(from);
      if (isLocal(this.#context, from)) this.#hasLocalReply = true;
      else this.#remoteReplyAt = now;
    }
    if (!this.#audience.has(from)) return;
    if (message.youLead && message.topEpoch >= this.#epoch) this.#announcements.delete(from);
    else this.#announcements.add(from, now);
  }

  get hasLocalReply(): boolean {
    return this.#hasLocalReply;
  }

  /** A local answer does not expire, because the only other local node may be the failed leader. */
  messagesPass(now: number): boolean {
    const hasRemotes = this.#context.view.remote.length > 0;
    return this.#hasLocalReply && (!hasRemotes || now - this.#remoteReplyAt < REMOTE_SILENCE_MS);
  }

  poll(isStandby: boolean, now: number): void {
    const { send, view } = this.#context;
    this.#announcements.poll(now, (node) => send(node, "hello"));
    this.#greetings.poll(now, (node, attempts) => {
      send(node, "hello");
      if (attempts + 1 >= GREETING_ATTEMPTS) this.#greetings.delete(node);
    });
    // The role or the mesh may have changed since the hello was scheduled.
    this.#helloAt = Math.min(this.#helloAt, this.#lastHelloAt + this.#helloInterval(isStandby, now));
    if (now < this.#helloAt) return;

    const { self, local, remote } = view;
    const isGateway = isStandby || this.#context.leader === self;
    this.#turn += 1;
    const [member] = sample(local.members, this.#turn, 2).filter(({ name }) => name !== self);
    if (member !== undefined && local.gateways.length > 0) send(member.name, "hello");
    const [segment] = isGateway ? sample(remote, this.#turn, 1) : [];
    const [gateway] = sample(segment?.gateways ?? [], Math.floor(this.#turn / Math.max(1, remote.length)), 1);
    // Between two segments without standbys there are no claims to repair.
    const target = gateway ?? (local.gateways.length > 0 ? segment?.elected : undefined);
    if (target !== undefined) send(target, "hello");

    this.#lastHelloAt = now;
    this.#helloAt = now + this.#helloInterval(isStandby, now);
  }

  #helloInterval(isStandby: boolean, now: number): number {
    const { leader, view } = this.#context;
    if (isStandby) return this.messagesPass(now + REMOTE_SILENCE_MS / 2) ? GATEWAY_HELLO_MS : SEARCH_HELLO_MS;
    return leader === view.self && view.local.gateways.length > 0 ? GATEWAY_HELLO_MS : FOLLOWER_HELLO_MS;
  }
}
