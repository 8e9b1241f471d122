/** The Peer CRD. The chart's copy is generated from this, and the lab installs it directly. */
import {
  type CustomResourceDefinition,
  conditionsSchema,
  defineResource,
  type JsonSchema,
  PEERS,
  type ValidationRule,
} from "../kube/index.ts";

/**
 * Rejects a public key that no agent could use. It allows line breaks anywhere, as Kilo's base64 decoder
 * does, and surrounding whitespace, as Kilomesh's does. Other mistakes are left to the webhook, because a
 * Peer that has them still partly works with Kilo's agents.
 */
const KEY_RULE: ValidationRule = {
  rule: "self.matches('^\\\\s*([A-Za-z0-9+/][\\\\r\\\\n]*){43}=\\\\s*$')",
  message: "must be a WireGuard public key: 32 bytes in base64, as `wg pubkey` prints it",
};

/** Agents without access lists would give such a Peer full access. */
const ACCESS_RULE: ValidationRule = {
  rule: "!has(self.access) || size(self.allowedIPs) == 0",
  message: "with spec.access, allowedIPs must be an empty list; move its items to spec.access.allowedIPs",
};

/**
 * Names, types and required fields are the same as in Kilo's CRD, so both agents read the same Peers. This
 * version adds a short name, columns, descriptions and a status. It rejects only values that no agent can
 * use: with stricter validation, a cluster that switches CRDs could no longer update its existing Peers.
 */
export const PEER_CRD: CustomResourceDefinition = defineResource(PEERS, {
  singular: "peer",
  shortNames: ["kp"],
  description:
    "A WireGuard peer outside the cluster, such as a laptop, a server or a node of another cluster.",
  spec: specSchema(),
  status: {
    type: "object",
    description: "Whether the mesh accepts the peer. Handshakes and traffic are reported as metrics.",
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
    description: "The peer's WireGuard configuration.",
    required: ["allowedIPs", "publicKey"],
    "x-kubernetes-validations": [ACCESS_RULE],
    properties: {
      access: accessSchema(),
      allowedIPs: {
        type: "array",
        description:
          "Networks behind the peer, as CIDRs. The mesh routes them to the peer and accepts packets from them.",
        items: { type: "string" },
      },
      endpoint: peerEndpointSchema(),
      persistentKeepalive: {
        type: "integer",
        description:
          "Seconds between the keepalive packets that the peer sends, or 0 for none. Required behind NAT.",
      },
      presharedKey: {
        type: "string",
        description: "An optional WireGuard preshared key: 32 bytes in base64.",
      },
      publicKey: {
        type: "string",
        description: "The peer's WireGuard public key: 32 bytes in base64.",
        "x-kubernetes-validations": [KEY_RULE],
      },
    },
  };
}

function accessSchema(): JsonSchema {
  return {
    type: "object",
    description:
      "Limits what the peer may reach, or for how long. Agents that cannot enforce this ignore the peer, because its allowed IPs are here too.",
    required: ["allowedIPs"],
    properties: {
      allow: {
        type: "array",
        description:
          "What the peer may reach, such as `10.96.4.7:5432/tcp`, `10.0.3.0/24`, `mesh` or `internet`. Without it, the cluster's default applies.",
        items: { type: "string" },
      },
      allowedIPs: {
        type: "array",
        description: "Takes the place of `spec.allowedIPs`, which must be an empty list.",
        items: { type: "string" },
      },
      expires: { type: "string", format: "date-time", description: "When all access ends, in RFC 3339." },
    },
  };
}

function peerEndpointSchema(): JsonSchema {
  return {
    type: "object",
    description: "The peer's initial endpoint. Without it, the peer must initiate the handshake.",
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
      port: { type: "integer", format: "int32", description: "UDP port.", maximum: 65535 },
    },
  };
}
