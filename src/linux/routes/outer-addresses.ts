/** The outer addresses of a route over the VXLAN link, as a lightweight tunnel (linux/lwtunnel.h). */
import { type Address, addressFromBytes, addressToBytes } from "../../ip/index.ts";
import { type ByteWriter, readAttributes } from "../netlink/index.ts";

const RTA_ENCAP_TYPE = 21;
export const RTA_ENCAP = 22;
/** By outer family: LWTUNNEL_ENCAP_IP and LWTUNNEL_ENCAP_IP6. The two number their attributes alike. */
const ENCAP_TYPES = { 4: 2, 6: 4 } as const;
const LWTUNNEL_IP_DST = 2;
const LWTUNNEL_IP_SRC = 3;
const LWTUNNEL_IP_FLAGS = 6;
/** TUNNEL_CSUM, in network byte order. Receivers drop UDP over IPv6 without a checksum. */
const WITH_CHECKSUM = Uint8Array.of(0, 1);

export interface OuterAddresses {
  readonly destination: Address;
  /** If undefined, the kernel chooses. */
  readonly source?: Address | undefined;
}

export function writeOuterAddresses(payload: ByteWriter, { destination, source }: OuterAddresses): void {
  payload.attributeU16(RTA_ENCAP_TYPE, ENCAP_TYPES[destination.family]);
  payload.nested(RTA_ENCAP, (encap) => {
    encap.attribute(LWTUNNEL_IP_DST, addressToBytes(destination));
    if (source !== undefined) encap.attribute(LWTUNNEL_IP_SRC, addressToBytes(source));
    encap.attribute(LWTUNNEL_IP_FLAGS, WITH_CHECKSUM);
  });
}

/** Parses the content of RTA_ENCAP. */
export function readOuterAddresses(bytes: Uint8Array): OuterAddresses | undefined {
  const attributes = readAttributes(bytes);
  const [destination, source] = [LWTUNNEL_IP_DST, LWTUNNEL_IP_SRC].map((type) => {
    const value = attributes.get(type);
    return value?.some((byte) => byte !== 0) ? addressFromBytes(value) : undefined;
  });
  return destination && { destination, source };
}
