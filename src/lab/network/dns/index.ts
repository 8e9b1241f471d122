/** The hidden subcommand `lab dns FILE ADDRESS`: a DNS server that rereads its zone file for every query. */
import { createSocket } from "node:dgram";
import { readFileSync } from "node:fs";
import { createServer, type Socket } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";
import { Responder, type Zone } from "./responder.ts";

const PORT = 53;

/** The message size limits without EDNS (RFC 1035, section 4.2). */
const MAX_UDP_BYTES = 512;
const MAX_TCP_BYTES = 65_535;

/** Printed when the server is listening. */
export const READY = "ready";

/** Serves UDP and TCP until the process exits. */
export async function serveDns(args: readonly string[]): Promise<void> {
  const [file = "", address = ""] = args;
  const responder = new Responder();
  const respond = async (message: Uint8Array, maxBytes: number): Promise<Uint8Array | undefined> => {
    const zone = JSON.parse(readFileSync(file, "utf8")) as Zone;
    const response = responder.respond(message, zone, maxBytes);
    if (zone.delayMs > 0) await sleep(zone.delayMs);
    return response;
  };

  const udp = createSocket("udp4");
  udp.on("message", async (message, from) => {
    const response = await respond(message, MAX_UDP_BYTES);
    if (response !== undefined) udp.send(response, from.port, from.address);
  });
  const tcp = createServer((socket) => serveConnection(socket, (message) => respond(message, MAX_TCP_BYTES)));
  await Promise.all([
    new Promise<void>((resolve) => udp.bind(PORT, address, resolve)),
    new Promise<void>((resolve) => tcp.listen(PORT, address, resolve)),
  ]);
  process.stdout.write(`${READY}\n`);
}

/** Serves one length-prefixed query per connection, which is enough for stub resolvers. */
function serveConnection(
  socket: Socket,
  respond: (message: Uint8Array) => Promise<Uint8Array | undefined>,
): void {
  let received = Buffer.alloc(0);
  socket.on("error", () => socket.destroy());
  socket.on("data", async (data: Buffer) => {
    received = Buffer.concat([received, data]);
    if (received.length < 2 || received.length < 2 + received.readUInt16BE(0)) return;
    const response = await respond(received.subarray(2, 2 + received.readUInt16BE(0)));
    if (response === undefined) return;
    const length = Buffer.alloc(2);
    length.writeUInt16BE(response.length);
    socket.end(Buffer.concat([length, response]));
  });
}
