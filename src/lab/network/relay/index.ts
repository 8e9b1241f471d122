/** The hidden subcommand `lab relay PATH=ADDRESS:PORT...`, which forwards Unix sockets to TCP ports. */
import { LabError } from "../../errors.ts";
import { startRelay } from "./relay.ts";

/** The relays run until the process exits. */
export async function serveRelays(mappings: readonly string[]): Promise<void> {
  for (const mapping of mappings) {
    const [, path, host, port] = /^(.+)=(.+):(\d+)$/.exec(mapping) ?? [];
    if (host === undefined)
      throw new LabError("process", `cannot relay ${mapping}: expected PATH=ADDRESS:PORT`);
    await startRelay({ path }, { host, port: Number(port) });
  }
}
