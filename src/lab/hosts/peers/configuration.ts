/** Parses and compares the wg-quick(8) configurations of external peers, and generates their keys. */
import { generateKeyPairSync } from "node:crypto";
import { configLines, type SecretKey } from "../../../wireguard/index.ts";

export interface PeerConfiguration {
  /** Input for `wg setconf`, including the private key. */
  readonly device: string;
  /** From `Address`, such as `10.5.0.1/32`. */
  readonly addresses: readonly string[];
  readonly mtu?: number | undefined;
  /** The `AllowedIPs` of all peers, which must be routed into the tunnel. */
  readonly allowedIPs: readonly string[];
}

/** Settings that only wg-quick understands. `wg` rejects them. */
const WG_QUICK_KEYS = [
  "address",
  "dns",
  "mtu",
  "table",
  "preup",
  "postup",
  "predown",
  "postdown",
  "saveconfig",
];

/** Like `wg-quick strip`, but the text's private key or placeholder is replaced with `privateKey`. */
export function readPeerConfiguration(text: string, privateKey: SecretKey | undefined): PeerConfiguration {
  const device = configLines({ interface: { privateKey }, peers: [] });
  const values = new Map<string, string[]>();

  for (const raw of text.split("\n")) {
    const line = raw.replace(/#.*/, "").trim();
    if (line === "") continue;
    const [key = "", value = ""] = splitOnce(line);
    const name = key.toLowerCase();
    const list = values.get(name) ?? [];
    for (const part of value.split(",")) list.push(part.trim());
    values.set(name, list);
    if (!["[interface]", "privatekey", ...WG_QUICK_KEYS].includes(name)) device.push(line);
  }

  const mtu = values.get("mtu")?.[0];
  return {
    device: `${device.join("\n")}\n`,
    addresses: values.get("address") ?? [],
    mtu: mtu === undefined ? undefined : Number(mtu),
    allowedIPs: (values.get("allowedips") ?? []).filter((prefix) => prefix !== ""),
  };
}

/**
 * Returns the arguments for `wg set LINK` that change the peers of one configuration into those of another.
 * Unchanged peers are omitted. Both parameters are `PeerConfiguration.device` values.
 */
export function peerChanges(from: string, to: string): string[] {
  const before = peerSections(from);
  const after = peerSections(to);
  const removed = [...before.keys()]
    .filter((key) => !after.has(key))
    .flatMap((key) => ["peer", key, "remove"]);
  const changed = [...after].filter(([key, settings]) => !sameSettings(settings, before.get(key)));
  return [...removed, ...changed.flatMap(([key, settings]) => ["peer", key, ...setArguments(settings)])];
}

/** Setting names are in lower case and values have no spaces. The public key is excluded. */
type PeerSettings = ReadonlyMap<string, string>;

function peerSections(device: string): ReadonlyMap<string, PeerSettings> {
  const sections = device.split("[Peer]").slice(1);
  return new Map(
    sections.map((section) => {
      const lines = section.split("\n").filter((line) => line.includes("="));
      const settings = new Map(
        lines.map((line) => {
          const [name = "", value = ""] = splitOnce(line);
          return [name.toLowerCase(), value.replaceAll(" ", "")];
        }),
      );
      const key = settings.get("publickey") ?? "";
      settings.delete("publickey");
      return [key, settings];
    }),
  );
}

function sameSettings(settings: PeerSettings, others: PeerSettings | undefined): boolean {
  return settings.size === others?.size && [...settings].every(([name, value]) => others.get(name) === value);
}

/** Resets an absent keepalive or AllowedIPs, but leaves an absent endpoint as it is. */
function setArguments(settings: PeerSettings): string[] {
  const endpoint = settings.get("endpoint");
  return [
    ...(endpoint === undefined ? [] : ["endpoint", endpoint]),
    "persistent-keepalive",
    settings.get("persistentkeepalive") ?? "off",
    "allowed-ips",
    settings.get("allowedips") ?? "",
  ];
}

function splitOnce(line: string): string[] {
  const equals = line.indexOf("=");
  return equals < 0 ? [line] : [line.slice(0, equals).trim(), line.slice(equals + 1).trim()];
}

/** Both keys are in base64, as `wg` expects. */
export function generateKeyPair(): { readonly privateKey: string; readonly publicKey: string } {
  const { d = "", x = "" } = generateKeyPairSync("x25519").privateKey.export({ format: "jwk" });
  const toBase64 = (key: string) => Buffer.from(key, "base64url").toString("base64");
  return { privateKey: toBase64(d), publicKey: toBase64(x) };
}
