/**
 * The wire format of hashicorp/memberlist: messages, packets, streams and encryption. Pure.
 *
 * Decoders accept untrusted bytes. They return a `Refused` instead of throwing, and allocate within the limits
 * in limits.ts. Compressed input is accepted, but nothing is sent compressed.
 */
export * from "./codec.ts";
export * from "./keyring.ts";
export {
  MAX_META_BYTES,
  MAX_NAME_BYTES,
  MAX_PACKET_BYTES,
  MAX_PARTS,
  MAX_STREAM_BYTES,
  type RefusalReason,
} from "./limits.ts";
export * from "./messages.ts";
export { encodeMessage } from "./packet.ts";
export { createStreamReader } from "./stream.ts";
export type * from "./transport.ts";
