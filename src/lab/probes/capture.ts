/** Packet capture with tcpdump, and the filter that detects unencrypted mesh traffic. */
import { readFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { LabError } from "../errors.ts";
import type { ExecTarget } from "../hosts/command.ts";
import { Daemon } from "../hosts/daemon.ts";
import { scaledTimeout } from "../wait.ts";

export interface CaptureOptions {
  /** The namespace to capture in. `internet` carries all traffic between sites. */
  readonly target: ExecTarget;
  /** @default all links of the namespace */
  readonly link?: string | undefined;
  /** pcap filter (pcap-filter(7)). @default everything */
  readonly filter?: string | undefined;
  /** Start each line with Unix seconds instead of the time of day. */
  readonly unixTime?: boolean | undefined;
  /** A new file for tcpdump's output. */
  readonly log: string;
}

/** A running capture. It ends with its host. */
export class Capture {
  readonly #tcpdump: Daemon;

  private constructor(tcpdump: Daemon) {
    this.#tcpdump = tcpdump;
  }

  /** Resolves once tcpdump is listening. */
  static async start(options: CaptureOptions): Promise<Capture> {
    const command = ["tcpdump", "-i", options.link ?? "any", "-nn", "-l", "--immediate-mode", "-Z", "root"];
    const tcpdump = await Daemon.start({
      name: `tcpdump on ${options.target.name}`,
      target: options.target,
      command: [...command, ...(options.unixTime ? ["-tt"] : []), options.filter ?? ""],
      log: options.log,
    });
    for (let tries = 0; tries < scaledTimeout(1500); tries += 1) {
      if (readFileSync(options.log, "utf8").includes("listening on")) return new Capture(tcpdump);
      if (!tcpdump.running) break;
      await sleep(10);
    }
    throw new LabError("process", `cannot capture on ${options.target.name}: ${tcpdump.tail(5)}`);
  }

  /** The packets captured so far, as tcpdump lines. */
  packets(): string[] {
    return readFileSync(this.#tcpdump.log, "utf8")
      .split("\n")
      .filter((line) => /^[\d:]{8,}\./.test(line));
  }

  /**
   * Stops the capture and returns its packets.
   *
   * @throws LabError `process` if tcpdump exited early, because it may have missed packets
   */
  async stop(): Promise<string[]> {
    await sleep(FLUSH_DELAY);
    if (!this.#tcpdump.running)
      throw new LabError(
        "process",
        `cannot complete the capture: ${this.#tcpdump.name} exited early\n${this.#tcpdump.tail(5)}`,
      );
    this.#tcpdump.signal("SIGINT");
    await this.#tcpdump.ended;
    return this.packets();
  }
}

/** Milliseconds for tcpdump to write the packets that are still buffered. */
const FLUSH_DELAY = 100;

/**
 * A pcap filter for IPv4 and IPv6 packets that must never appear between sites. It matches any packet with a
 * private or mesh address, and any protocol other than UDP (WireGuard), ICMP, TCP to the API server and
 * multicast listener reports.
 *
 * @param meshPrefixes pod, tunnel and peer prefixes, in addition to the private ranges of RFC 1918, RFC 6598
 * and RFC 4193
 * @param allowedTCP the API server's ports
 */
export function leakFilter(meshPrefixes: readonly string[], allowedTCP: readonly number[]): string {
  const hidden = [...PRIVATE_PREFIXES, ...meshPrefixes].map((prefix) => `net ${prefix}`).join(" or ");
  const tcp = allowedTCP.map((port) => `tcp port ${port}`).join(" or ");
  const allowed = ["icmp", "icmp6", MULTICAST_REPORT, "udp", tcp, LATER_FRAGMENT]
    .filter((part) => part !== "")
    .join(" or ");
  return `(ip or ip6) and ((${hidden}) or not (${allowed}))`;
}

const PRIVATE_PREFIXES = ["10.0.0.0/8", "172.16.0.0/12", "192.168.0.0/16", "100.64.0.0/10", "fc00::/7"];

/** Only the first fragment of an IPv4 packet has ports (RFC 791), so the others are allowed. */
const LATER_FRAGMENT = "(ip and ip[6:2] & 0x1fff != 0)";

/** Multicast listener reports follow a hop-by-hop header (RFC 3810 §5), so `icmp6` does not match them. */
const MULTICAST_REPORT = "(ip6[6] = 0 and ip6[40] = 58)";
