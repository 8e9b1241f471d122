/**
 * Encodes, authenticates and verifies failover messages. It has no I/O.
 *
 * A datagram is 40 bytes of header, the sender's name and a MAC. Numbers are big-endian.
 *
 *     0   version             1   type                2   flags               3   reserved
 *     4   sender's token      12  recipient's token   20  counter (48 bits)   26  last counter received
 *     32  epoch               36  top epoch
 *
 * The MAC is HMAC-SHA256, cut to 16 bytes, over the recipient's name and the datagram. Its key is derived from
 * both WireGuard keys by X25519 (RFC 7748) and HKDF (RFC 5869).
 *
 * Replay protection needs no clock and no stored state. For each contact, a process picks a random token. It
 * accepts a message only with that token and a rising counter. A sender that lacks the token, because either side
 * has restarted, gets a challenge that carries it, and sends its message again.
 */
import { createHmac, randomBytes, timingSafeEqual } from "node:crypto";
import { MESSAGE_TYPES, type Message } from "../../health/index.ts";
import type { PublicKey } from "../../wireguard/index.ts";
import { type KeyPair, pairKeys } from "../wireguard/pair-keys.ts";
import type { Contact } from "./view.ts";

const VERSION = 1;
const CHALLENGE = 0xff;
const YOU_LEAD = 1;
const IS_REPAIRING = 2;
const IS_DIVERTED = 4;
const AT = {
  type: 1,
  flags: 2,
  senderToken: 4,
  recipientToken: 12,
  counter: 20,
  received: 26,
  epoch: 32,
  topEpoch: 36,
  name: 40,
} as const;
const COUNTER_BYTES = 6;
const MAC_BYTES = 16;
const MAX_NAME_BYTES = 253;

const KEY_LABEL = "kilomesh failover v1";

/** Limits the answers to replayed messages. */
const CHALLENGE_INTERVAL_MS = 20;

/** A contact that claims a higher counter could make this side's overflow. */
const MAX_COUNTER = 2 ** 47;

export const REJECTIONS = ["malformed", "unknown-sender", "bad-mac", "replayed"] as const;

export type Received =
  | { readonly rejected: (typeof REJECTIONS)[number] }
  | { readonly from: Contact; readonly message: Message }
  /** A step of the token exchange, with the datagram to send back if there is one. */
  | { readonly from: Contact; readonly reply: Buffer | undefined };

export interface Identity extends KeyPair {
  readonly name: string;
}

interface Session {
  readonly publicKey: PublicKey;
  /** See `pairKeys`. */
  readonly key: string | undefined;
  readonly token: bigint;
  remoteToken: bigint;
  sent: number;
  received: number;
  last: Message | undefined;
  challengedAt: number;
}

export class Channel {
  readonly #self: Identity;
  readonly #deriveKey: ReturnType<typeof pairKeys>;
  #contacts: ReadonlyMap<string, Contact> = new Map();
  /** Created on first use, and only for contacts. */
  readonly #sessions = new Map<string, Session>();

  constructor(self: Identity) {
    this.#self = self;
    this.#deriveKey = pairKeys(self, KEY_LABEL);
  }

  setContacts(contacts: ReadonlyMap<string, Contact>): void {
    this.#contacts = contacts;
    for (const [name, { publicKey }] of this.#sessions) {
      if (contacts.get(name)?.publicKey !== publicKey) this.#sessions.delete(name);
    }
  }

  /** Undefined if no key can be agreed with the contact. */
  seal(to: Contact, message: Message): Buffer | undefined {
    const session = this.#sessionWith(to);
    session.last = message;
    return this.#encode(to, session, message);
  }

  /** @param now monotonic milliseconds */
  open(datagram: Buffer, now: number): Received {
    const end = datagram.length - MAC_BYTES;
    if (end <= AT.name || end > AT.name + MAX_NAME_BYTES || datagram[0] !== VERSION)
      return { rejected: "malformed" };
    const from = this.#contacts.get(datagram.toString("latin1", AT.name, end));
    if (from === undefined) return { rejected: "unknown-sender" };
    const session = this.#sessionWith(from);
    const expected = session.key && mac(session.key, this.#self.name, datagram.subarray(0, end));
    if (!expected || !timingSafeEqual(expected, datagram.subarray(end))) return { rejected: "bad-mac" };

    const code = datagram.readUInt8(AT.type);
    const counter = datagram.readUIntBE(AT.counter, COUNTER_BYTES);
    const received = datagram.readUIntBE(AT.received, COUNTER_BYTES);
    const senderToken = datagram.readBigUInt64BE(AT.senderToken);
    if (received > MAX_COUNTER) return { rejected: "malformed" };
    // After a restart, this side continues where the contact expects it to. A replay cannot lower the counter.
    session.sent = Math.max(session.sent, received);

    if (datagram.readBigUInt64BE(AT.recipientToken) !== session.token) {
      if (code === CHALLENGE || now < session.challengedAt + CHALLENGE_INTERVAL_MS)
        return { rejected: "replayed" };
      session.challengedAt = now;
      return { from, reply: this.#encode(from, session, undefined, senderToken) };
    }
    if (counter <= session.received) return { rejected: "replayed" };
    session.received = counter;
    const isNewToken = senderToken !== session.remoteToken;
    session.remoteToken = senderToken;
    if (code === CHALLENGE)
      return {
        from,
        reply: isNewToken && session.last ? this.#encode(from, session, session.last) : undefined,
      };

    const type = MESSAGE_TYPES[code];
    if (type === undefined) return { rejected: "malformed" };
    const message = {
      type,
      epoch: datagram.readUInt32BE(AT.epoch),
      topEpoch: datagram.readUInt32BE(AT.topEpoch),
      youLead: (datagram.readUInt8(AT.flags) & YOU_LEAD) !== 0,
      isRepairing: (datagram.readUInt8(AT.flags) & IS_REPAIRING) !== 0,
      ...((datagram.readUInt8(AT.flags) & IS_DIVERTED) !== 0 && { isDiverted: true }),
    };
    return { from, message };
  }

  /** @param message undefined for a challenge */
  #encode(to: Contact, session: Session, message: Message | undefined, token = session.remoteToken) {
    if (session.key === undefined) return undefined;
    const end = AT.name + this.#self.name.length;
    const datagram = Buffer.alloc(end + MAC_BYTES);
    datagram[0] = VERSION;
    datagram[AT.type] = message ? MESSAGE_TYPES.indexOf(message.type) : CHALLENGE;
    datagram[AT.flags] =
      (message?.youLead ? YOU_LEAD : 0) |
      (message?.isRepairing ? IS_REPAIRING : 0) |
      (message?.isDiverted ? IS_DIVERTED : 0);
    datagram.writeBigUInt64BE(session.token, AT.senderToken);
    datagram.writeBigUInt64BE(token, AT.recipientToken);
    datagram.writeUIntBE(++session.sent, AT.counter, COUNTER_BYTES);
    datagram.writeUIntBE(session.received, AT.received, COUNTER_BYTES);
    datagram.writeUInt32BE(Math.min(message?.epoch ?? 0, 0xffff_ffff), AT.epoch);
    datagram.writeUInt32BE(Math.min(message?.topEpoch ?? 0, 0xffff_ffff), AT.topEpoch);
    datagram.write(this.#self.name, AT.name, "latin1");
    mac(session.key, to.name, datagram.subarray(0, end)).copy(datagram, end);
    return datagram;
  }

  #sessionWith({ name, publicKey }: Contact): Session {
    let session = this.#sessions.get(name);
    if (session === undefined) {
      session = {
        publicKey,
        key: this.#deriveKey(publicKey),
        token: randomBytes(8).readBigUInt64BE(),
        remoteToken: 0n,
        sent: 0,
        received: 0,
        last: undefined,
        challengedAt: Number.NEGATIVE_INFINITY,
      };
      this.#sessions.set(name, session);
    }
    return session;
  }
}

function mac(key: string, recipient: string, content: Buffer): Buffer {
  const hmac = createHmac("sha256", Buffer.from(key, "base64"));
  return hmac.update(`${recipient}\0`).update(content).digest().subarray(0, MAC_BYTES);
}
