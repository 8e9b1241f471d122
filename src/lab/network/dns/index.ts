/** The hidden verb `lab dns FILE ADDRESS`: a small name server, by UDP and TCP, whose answers stand in a file that is read for each question. */
import { createSocket } from "node:dgram";
import { readFileSync } from "node:fs";
import { createServer, type Socket } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";
import { Answers } from "./responder.ts";
import type { Zone } from "./zone.ts";

const PORT = 53;

/** The most that a resolver without EDNS takes by UDP (RFC 1035 §4.2.1), and that the length in front of a message by TCP can say. */
const MOST_UDP = 512;
const MOST_TCP = 65_535;

/** What it prints once it can be asked. */
export const READY = "ready";

/** Serves until the process ends. */
export async function serveDns(args: readonly string[]): Promise<void> {
  const [file = "", address = ""] = args;
  const answers = new Answers();
  const answer = async (message: Uint8Array, most: number): Promise<Uint8Array | undefined> => {
    const zone = JSON.parse(readFileSync(file, "utf8")) as Zone;
    const text = answers.to(message, zone, most);
    if (zone.slow > 0) await sleep(zone.slow);
    return text;
  };

  const udp = createSocket("udp4");
  udp.on("message", async (message, from) => {
    const text = await answer(message, MOST_UDP);
    if (text !== undefined) udp.send(text, from.port, from.address);
  });
  const tcp = createServer((socket) => serveStream(socket, (message) => answer(message, MOST_TCP)));
  await Promise.all([
    new Promise<void>((resolve) => udp.bind(PORT, address, resolve)),
    new Promise<void>((resolve) => tcp.listen(PORT, address, resolve)),
  ]);
  process.stdout.write(`${READY}\n`);
}

/** One question a connection, as stub resolvers ask: its length stands before it (RFC 1035 §4.2.2). */
function serveStream(socket: Socket, answer: (message: Uint8Array) => Promise<Uint8Array | undefined>): void {
  let come = Buffer.alloc(0);
  socket.on("error", () => socket.destroy());
  socket.on("data", async (data: Buffer) => {
    come = Buffer.concat([come, data]);
    if (come.length < 2 || come.length < 2 + come.readUInt16BE(0)) return;
    const text = await answer(come.subarray(2, 2 + come.readUInt16BE(0)));
    if (text === undefined) return;
    const length = Buffer.alloc(2);
    length.writeUInt16BE(text.length);
    socket.end(Buffer.concat([length, text]));
  });
}
