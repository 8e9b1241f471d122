/** Decodes DNS queries and encodes responses, for the A and AAAA lookups of stub resolvers. */
import {
  AUTHORITATIVE_ANSWER,
  decode,
  encode,
  type Question,
  RECURSION_AVAILABLE,
  RECURSION_DESIRED,
  TRUNCATED_RESPONSE,
} from "dns-packet";
import { parseAddress } from "../../../ip/index.ts";

/** Response codes (RFC 1035, section 4.1.1). */
export const RCODE = { noError: 0, serverFailure: 2, nameError: 3, refused: 5 } as const;

const HEADER_BYTES = 12;

export interface Query {
  readonly id: number;
  readonly flags: number;
  /** In lower case, without a trailing dot. */
  readonly name: string;
  readonly question: Question;
  /** The question in wire format. */
  readonly bytes: Uint8Array;
}

/** Decodes the first question of a message and ignores the rest. Returns undefined if it is malformed. */
export function decodeQuery(message: Uint8Array): Query | undefined {
  try {
    const packet = Buffer.from(message);
    if (packet.readUInt16BE(4) === 0) return undefined;
    // Overwrite the four section counts, so that nothing after the first question is decoded.
    packet.set([0, 1, 0, 0, 0, 0, 0, 0], 4);
    const { id = 0, flags = 0, questions: [question] = [] } = decode(packet);
    if (question === undefined) return undefined;
    // The response must echo the question exactly, which rules out compressed or non-UTF-8 names.
    const bytes = encode({ questions: [question] }).subarray(HEADER_BYTES);
    if (!bytes.equals(packet.subarray(HEADER_BYTES, HEADER_BYTES + bytes.length))) return undefined;
    return { id, flags, name: question.name.toLowerCase(), question, bytes };
  } catch {
    return undefined;
  }
}

/**
 * Encodes a response with the addresses of the requested family. The TTL is 0, so that nothing is cached.
 * @param maxBytes a larger response is sent empty and marked as truncated, so the resolver retries over TCP
 */
export function encodeResponse(
  query: Query,
  rcode: number,
  addresses: readonly string[],
  maxBytes: number,
): Uint8Array {
  const { id, question } = query;
  const answers = addresses.flatMap((text) => {
    const address = parseAddress(text);
    const type = address?.family === 4 ? "A" : "AAAA";
    if (address === undefined || type !== question.type) return [];
    return [{ type, name: question.name, ttl: 0, data: address.text } as const];
  });
  const flags = AUTHORITATIVE_ANSWER | RECURSION_AVAILABLE | (query.flags & RECURSION_DESIRED) | rcode;
  const empty = { type: "response" as const, id, flags, questions: [question] };
  const response = encode({ ...empty, answers });
  return response.length <= maxBytes ? response : encode({ ...empty, flags: flags | TRUNCATED_RESPONSE });
}
