/** The output formats of `kgctl showconf`. They include preshared keys, because the other side needs them. */
import { dump } from "js-yaml";
import { type Prefix, uniquePrefixes } from "../../../ip/index.ts";
import { type Endpoint, renderConfig } from "../../../wireguard/index.ts";
import type { ExportedPeer, InterfaceConfig } from "./configs.ts";

export const OUTPUT_FORMATS = ["wireguard", "yaml", "json"] as const;

export type OutputFormat = (typeof OUTPUT_FORMATS)[number];

export function interfaceText({ listenPort, peers }: Omit<InterfaceConfig, "problems">): string {
  const options = { interface: listenPort !== undefined, revealPresharedKeys: true };
  return renderConfig({ listenPort: listenPort ?? 0, peers }, options);
}

/** @param extra appended to the allowed IPs */
export function exportedText(peer: ExportedPeer, extra: readonly Prefix[], format: OutputFormat): string {
  if (format === "wireguard")
    return interfaceText({
      peers: [{ ...peer, allowedIPs: uniquePrefixes([...peer.allowedIPs, ...extra]) }],
    });
  // The keys are in the order of Kilo's JSON. Its YAML sorts them.
  const object = {
    kind: "Peer",
    apiVersion: "kilo.squat.ai/v1alpha1",
    metadata: { name: peer.name },
    spec: {
      allowedIPs: [...new Set([...peer.writtenAllowedIPs, ...extra].map(({ text }) => text))],
      endpoint: peer.endpoint && endpointObject(peer.endpoint),
      persistentKeepalive: peer.persistentKeepalive || undefined,
      presharedKey: peer.presharedKey?.revealText(),
      publicKey: peer.publicKey,
    },
  };
  if (format === "json") return `${JSON.stringify(object, undefined, 2)}\n`;
  return dump(object, {
    sortKeys: true,
    seqNoIndent: true,
    skipInvalid: true,
    quoteStyle: "double",
    lineWidth: -1,
  });
}

function endpointObject(endpoint: Endpoint) {
  const dnsOrIP = endpoint.kind === "name" ? { dns: endpoint.name } : { ip: endpoint.address.text };
  return { dnsOrIP, port: endpoint.port };
}
