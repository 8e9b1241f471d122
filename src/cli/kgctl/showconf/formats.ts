/** The output formats of `kgctl showconf`. They include preshared keys, because the other side needs them. */
import { type Prefix, uniquePrefixes } from "../../../ip/index.ts";
import type { ExportedPeer, InterfaceConfig } from "../../../vpn/peers/index.ts";
import { configLines, type Endpoint } from "../../../wireguard/index.ts";
import { jsonLines } from "../../output/text.ts";
import { yamlLines } from "../../output/yaml.ts";

export const OUTPUT_FORMATS = ["wireguard", "yaml", "json"] as const;

export type OutputFormat = (typeof OUTPUT_FORMATS)[number];

export function interfaceText({ listenPort, peers }: Omit<InterfaceConfig, "problems">): string[] {
  const file = { interface: listenPort === undefined ? undefined : { listenPort }, peers };
  return configLines(file, { revealPresharedKeys: true });
}

/** @param extra appended to the allowed IPs */
export function exportedText(peer: ExportedPeer, extra: readonly Prefix[], format: OutputFormat): string[] {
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
  if (format === "json") return jsonLines(object);
  return yamlLines(object, {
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
