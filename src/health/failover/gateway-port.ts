/**
 * Tells from a gateway's WireGuard port whether it has lost its state. After a reboot it forwards mesh traffic by
 * its default route until its agent starts, and its kernel answers a datagram to that port with "port unreachable".
 * A gateway whose agent is merely stopped still has its device, which discards the datagram.
 *
 * A firewall can give the same answer, so a refusal counts only after the port has been seen open. Silence never
 * counts against a gateway.
 */

/** Kernels send each host one ICMP error a second, and an error for another packet may take that turn. */
const SILENT_PROBES = 4;

/** They also send only 1,000 a second in all, so in a large location most probes of a closed port get no answer. */
const NODES_PER_SILENT_PROBE = 100;

/** The node controller takes up to 50 s to notice a silent kubelet, and counts again after its own restart. */
const PAUSE_PROOF_SECONDS = 120;

/** A longer gap between two contacts with the API server is an outage, which may hide the end of a pause. */
const CONTACT_GAP_SECONDS = 32;

export class GatewayPort {
  /** `unknown` until the port has been seen open, and `lost` if it has closed since. */
  state: "unknown" | "open" | "lost" = "unknown";
  #silentProbes = 0;
  #lostAt = 0;
  #contact = { since: 0, at: 0 };

  /** @param now Unix seconds */
  refused(now: number): void {
    this.#silentProbes = 0;
    if (this.state !== "open") return;
    this.state = "lost";
    this.#lostAt = now;
  }

  /**
   * Call it for a probe that was not refused. A host that is off is silent too, so it must answer something else.
   * @param nodes the size of the location
   */
  notRefused(isHostAlive: boolean, nodes: number): void {
    this.#silentProbes = isHostAlive ? this.#silentProbes + 1 : 0;
    if (this.#silentProbes >= Math.max(SILENT_PROBES, nodes / NODES_PER_SILENT_PROBE)) this.state = "open";
  }

  /**
   * An agent that checks in or sends messages has configured its host. If the port is still refused then, a
   * firewall is the cause.
   * @param at Unix seconds
   */
  agentHeard(at: number): void {
    if (this.state === "lost" && at > this.#lostAt) this.state = "unknown";
  }

  /**
   * Call it while the gateway's check-ins are paused. A reboot would end the pause, so one that lasts is as good
   * as a check-in.
   * @param at when the API server last responded, in Unix seconds
   */
  pauseHeld(at: number): void {
    const since = at - this.#contact.at < CONTACT_GAP_SECONDS ? this.#contact.since : at;
    this.#contact = { since, at };
    if (at - since >= PAUSE_PROOF_SECONDS) this.agentHeard(at - PAUSE_PROOF_SECONDS);
  }
}
