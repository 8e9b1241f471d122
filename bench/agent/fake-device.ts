/**
 * A fake userspace WireGuard device in which every peer with an endpoint completes its handshake at once. It
 * speaks the UAPI (wireguard.com/xplatform) and moves no packets itself. Its link must already exist.
 */

import { mkdirSync } from "node:fs";
import { createServer } from "node:net";
import { dirname } from "node:path";

/** WireGuard's Rekey-After-Time. */
const REKEY_SECONDS = 120;

/** Runs until the process ends. */
export function serveDevice(socketPath: string): void {
  const device = new Device();
  mkdirSync(dirname(socketPath), { recursive: true });
  const server = createServer((connection) => {
    let request = "";
    connection.setEncoding("latin1");
    connection.on("error", () => connection.destroy());
    connection.on("data", (text: string) => {
      request += text;
      if (!request.endsWith("\n\n")) return;
      const [first = "", ...lines] = request.trimEnd().split("\n");
      request = "";
      if (first === "set=1") device.set(lines);
      connection.write(first === "set=1" ? "errno=0\n\n" : device.get());
    });
  });
  server.listen(socketPath);
}

interface Peer {
  endpoint: string | undefined;
  keepalive: string;
  allowedIPs: Set<string>;
  handshake: number;
}

class Device {
  readonly #own = new Map<string, string>();
  readonly #peers = new Map<string, Peer>();

  set(lines: readonly string[]): void {
    let key = "";
    for (const line of lines) {
      const split = line.indexOf("=");
      const [name, value] = [line.slice(0, split), line.slice(split + 1)];
      if (name === "public_key") key = value;
      else if (key === "") this.#own.set(name, value);
      else if (name === "remove") this.#peers.delete(key);
      else this.#setPeer(key, name, value);
    }
  }

  get(): string {
    const now = Math.floor(Date.now() / 1000);
    const lines = [...this.#own].map(([name, value]) => `${name}=${value}`);
    for (const [key, peer] of this.#peers) {
      if (peer.endpoint !== undefined && now - peer.handshake > REKEY_SECONDS) peer.handshake = now;
      lines.push(`public_key=${key}`, "preshared_key=".padEnd(78, "0"), "protocol_version=1");
      if (peer.endpoint !== undefined) lines.push(`endpoint=${peer.endpoint}`);
      lines.push(`last_handshake_time_sec=${peer.handshake}`, "last_handshake_time_nsec=0");
      lines.push("tx_bytes=92", "rx_bytes=92", `persistent_keepalive_interval=${peer.keepalive}`);
      for (const allowed of peer.allowedIPs) lines.push(`allowed_ip=${allowed}`);
    }
    return `${lines.join("\n")}\nerrno=0\n\n`;
  }

  #setPeer(key: string, name: string, value: string): void {
    const peer = this.#peers.get(key) ?? {
      endpoint: undefined,
      keepalive: "0",
      allowedIPs: new Set(),
      handshake: 0,
    };
    this.#peers.set(key, peer);
    if (name === "endpoint") peer.endpoint = value;
    else if (name === "persistent_keepalive_interval") peer.keepalive = value;
    else if (name === "replace_allowed_ips") peer.allowedIPs.clear();
    else if (name === "allowed_ip") peer.allowedIPs.add(value);
  }
}
