/** DNS messages: as much of them as stub resolvers ask (RFC 1035, RFC 3596). Pure. */
import { addressToBytes, parseAddress } from "../../../ip/index.ts";

export const TYPE_A = 1;
export const TYPE_AAAA = 28;

export const CODE_OK = 0;
export const CODE_FAILURE = 2;
export const CODE_NO_NAME = 3;
export const CODE_REFUSED = 5;

/** Header, and where the one question ends. */
const HEADER = 12;

/** Response, authoritative, recursion available. */
const FLAGS = 0x8480;
const FLAG_TRUNCATED = 0x0200;
/** Recursion desired is given back as it came. */
const FLAG_DESIRED = 0x0100;

const CLASS_INTERNET = 1;

export interface Question {
  readonly id: number;
  readonly flags: number;
  /** In small letters, without the last dot. */
  readonly name: string;
  readonly type: number;
  /** The question as it came, to be given back. */
  readonly bytes: Uint8Array;
}

/** The first question of a message; undefined for what is none. */
export function readQuestion(message: Uint8Array): Question | undefined {
  const view = new DataView(message.buffer, message.byteOffset, message.byteLength);
  if (message.length < HEADER || view.getUint16(4) < 1) return undefined;
  const labels: string[] = [];
  let at = HEADER;
  for (;;) {
    const length = message[at];
    if (length === undefined || length > 63) return undefined;
    at += 1;
    if (length === 0) break;
    labels.push(new TextDecoder("latin1").decode(message.subarray(at, at + length)));
    at += length;
  }
  if (at + 4 > message.length) return undefined;
  return {
    id: view.getUint16(0),
    flags: view.getUint16(2),
    name: labels.join(".").toLowerCase(),
    type: view.getUint16(at),
    bytes: message.subarray(HEADER, at + 4),
  };
}

/**
 * The answer to a question: a code, and addresses of the family that was asked for. They are not to be kept (TTL 0).
 * @param most bytes; an answer that is longer is cut off, and the resolver asks again by TCP
 */
export function writeAnswer(
  question: Question,
  code: number,
  addresses: readonly string[],
  most: number,
): Uint8Array {
  const records = addresses
    .map((address) => addressBytes(address, question.type))
    .filter((bytes) => bytes.length > 0);
  const size = HEADER + question.bytes.length + records.reduce((sum, bytes) => sum + bytes.length, 0);
  const fits = size <= most;
  const sent = fits ? records : [];
  const header = new DataView(new ArrayBuffer(HEADER));
  header.setUint16(0, question.id);
  header.setUint16(2, FLAGS | (question.flags & FLAG_DESIRED) | (fits ? 0 : FLAG_TRUNCATED) | code);
  header.setUint16(4, 1);
  header.setUint16(6, sent.length);
  return Buffer.concat([new Uint8Array(header.buffer), question.bytes, ...sent]);
}

/** A record whose name is that of the question; empty for an address of the other family. */
function addressBytes(address: string, type: number): Uint8Array {
  const parsed = parseAddress(address);
  if (parsed === undefined || type !== (parsed.family === 4 ? TYPE_A : TYPE_AAAA)) return new Uint8Array();
  const bytes = addressToBytes(parsed);
  const record = new DataView(new ArrayBuffer(12));
  record.setUint16(0, 0xc000 | HEADER);
  record.setUint16(2, type);
  record.setUint16(4, CLASS_INTERNET);
  record.setUint32(6, 0);
  record.setUint16(10, bytes.length);
  return Buffer.concat([new Uint8Array(record.buffer), bytes]);
}
