/**
 * Acknowledges the measured agent's failover messages in place of other agents. Without answers it would repeat
 * its claim for ever, which an idle agent in a working mesh does not.
 */
import { createSocket } from "node:dgram";
import { Channel } from "../../src/agent/failover/channel.ts";
import { parseAddress } from "../../src/ip/index.ts";
import type { PublicKey } from "../../src/wireguard/index.ts";
import { keysOf, nameOf, OWN_NODE } from "./nodes.ts";

export interface FakeAgentSettings {
  /** The measured agent's. */
  readonly publicKey: PublicKey;
  readonly port: number;
  /** Kept open on every address. The agent takes a neighbouring gateway with a closed one for rebooted. */
  readonly wireguardPort?: number | undefined;
  /** The index of each node, and the address on which it listens. */
  readonly nodes: readonly (readonly [index: number, address: string])[];
}

/** Runs until the process ends. */
export function serveAgents({ publicKey, port, wireguardPort, nodes }: FakeAgentSettings): void {
  if (wireguardPort !== undefined) createSocket("udp4").bind(wireguardPort);
  for (const [index, address] of nodes) {
    const channel = new Channel({ name: nameOf(index), ...keysOf(index) });
    const socket = createSocket("udp4").bind(port, address);
    socket.on("message", (datagram, sender) => {
      const from = parseAddress(sender.address);
      if (from === undefined) return;
      const contact = { name: OWN_NODE, publicKey, address: from, isLocal: true };
      channel.setContacts(new Map([[OWN_NODE, contact]]));
      const received = channel.open(datagram, performance.now());
      let reply = "reply" in received ? received.reply : undefined;
      if ("message" in received && received.message.type === "hello") {
        const { epoch } = received.message;
        reply = channel.seal(contact, { type: "ack", epoch: 0, topEpoch: epoch, youLead: epoch > 0 });
      }
      if (reply !== undefined) socket.send(reply, port, sender.address);
    });
  }
}
