/** The hidden verb `lab relay PATH=ADDRESS:PORT...`: UNIX sockets that lead to ports of the host it runs on. */
import { LabError } from "../../errors.ts";
import { startRelay } from "./relay.ts";

/** Starts the relays; they run until the process ends. */
export async function serveRelays(ways: readonly string[]): Promise<void> {
  for (const way of ways) {
    const [, path, host, port] = /^(.+)=(.+):(\d+)$/.exec(way) ?? [];
    if (host === undefined) throw new LabError("process", `cannot relay ${way}: it is not PATH=ADDRESS:PORT`);
    await startRelay({ path }, { host, port: Number(port) });
  }
}
