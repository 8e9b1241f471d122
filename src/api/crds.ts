/** The definition of Peers, as data: the chart, the embedded API server and `kubectl apply` take it from here. */
import {
  type CustomResourceDefinition,
  conditionsSchema,
  defineResource,
  type JsonSchema,
  PEERS,
  type ValidationRule,
} from "../kube/index.ts";

/**
 * A key of which no agent can make a peer. In Kilo's form of base64, which lets lines end anywhere, and with the blanks around it that ours take. The other
 * faults of a Peer are the webhook's: what has one still works with Kilo's agents, in part.
 */
const KEY_RULE: ValidationRule = {
  rule: "self.matches('^\\\\s*([A-Za-z0-9+/][\\\\r\\\\n]*){43}=\\\\s*$')",
  message: "must be a WireGuard public key: 32 bytes in base64, as `wg pubkey` prints it",
};

/**
 * Kilo's Peer (kilo.md §3.1): names, types and required fields are Kilo's, so that its agents read ours and the other way round. Added: short name, columns,
 * texts, status, and rules for what no agent understands, Kilo's neither (decision 18). Everything else that Kilo's definition takes is valid under
 * ours, or a cluster that swaps the definition could not change its old Peers any more.
 */
export const PEER_CRD: CustomResourceDefinition = defineResource(PEERS, {
  singular: "peer",
  shortNames: ["kp"],
  description: "A WireGuard peer that is no node of the cluster: a laptop, a server, another cluster.",
  spec: specSchema(),
  status: {
    type: "object",
    description: "What the mesh makes of the peer. Handshakes and traffic are metrics.",
    properties: { conditions: conditionsSchema() },
  },
  condition: "Accepted",
  columns: [
    { name: "Allowed IPs", type: "string", jsonPath: ".spec.allowedIPs" },
    { name: "Public Key", type: "string", jsonPath: ".spec.publicKey" },
  ],
  wide: [
    { name: "Endpoint IP", type: "string", jsonPath: ".spec.endpoint.dnsOrIP.ip" },
    { name: "Endpoint DNS", type: "string", jsonPath: ".spec.endpoint.dnsOrIP.dns" },
    { name: "Port", type: "integer", jsonPath: ".spec.endpoint.port" },
    { name: "Keepalive", type: "integer", jsonPath: ".spec.persistentKeepalive" },
  ],
});

function specSchema(): JsonSchema {
  return {
    type: "object",
    description: "What the mesh must know of the peer.",
    required: ["allowedIPs", "publicKey"],
    properties: {
      allowedIPs: {
        type: "array",
        description:
          "Networks behind the peer, as CIDRs. The mesh routes them to it and takes packets from them.",
        items: { type: "string" },
      },
      endpoint: peerEndpointSchema(),
      persistentKeepalive: {
        type: "integer",
        description: "Seconds between keepalive packets that the peer sends; 0 is off. Needed behind NAT.",
      },
      presharedKey: { type: "string", description: "Optional preshared key, base64 of 32 bytes." },
      publicKey: {
        type: "string",
        description: "The peer's WireGuard public key, base64 of 32 bytes.",
        "x-kubernetes-validations": [KEY_RULE],
      },
    },
  };
}

function peerEndpointSchema(): JsonSchema {
  return {
    type: "object",
    description: "Where the peer is reached first. Without it the peer must begin.",
    required: ["dnsOrIP", "port"],
    properties: {
      dnsOrIP: {
        type: "object",
        description: "A DNS name or an IP address.",
        properties: {
          dns: { type: "string", description: "A DNS name." },
          ip: { type: "string", description: "An IPv4 or IPv6 address." },
        },
      },
      port: { type: "integer", format: "int32", description: "UDP port, 1 to 65535.", maximum: 65535 },
    },
  };
}
