/** Starts the lab's DNS server process, and controls it through its zone file. */
import { readFileSync, renameSync, writeFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { LabError } from "../../errors.ts";
import type { ExecTarget } from "../../hosts/command.ts";
import { Daemon } from "../../hosts/daemon.ts";
import { NAME_SERVER_ADDRESS } from "../../scenario/addressing.ts";
import { READY } from "./index.ts";
import { EMPTY_ZONE, type Zone } from "./responder.ts";

export interface NameServerOptions {
  /** The internet namespace. */
  readonly target: ExecTarget;
  readonly program: string;
  readonly zoneFile: string;
  readonly log: string;
}

export class NameServer {
  readonly #file: string;
  #zone: Zone = EMPTY_ZONE;

  private constructor(file: string) {
    this.#file = file;
  }

  /** Starts the server with an empty zone. @throws LabError `process` */
  static async start(options: NameServerOptions): Promise<NameServer> {
    const { target, program, zoneFile, log } = options;
    const server = new NameServer(zoneFile);
    server.change({});
    const command = [process.execPath, program, "dns", zoneFile, NAME_SERVER_ADDRESS];
    const daemon = await Daemon.start({ name: "name server", target, command, log });
    while (daemon.running && !readFileSync(log, "utf8").includes(READY)) await sleep(10);
    if (!daemon.running) throw new LabError("process", `cannot start the name server: ${daemon.tail()}`);
    return server;
  }

  get zone(): Zone {
    return this.#zone;
  }

  /** Takes effect with the next query. */
  change(change: Partial<Omit<Zone, "serial">>): void {
    const serial = this.#zone.serial + (change.names === undefined ? 0 : 1);
    this.#zone = { ...this.#zone, ...change, serial };
    // Replace the file atomically, because a query may arrive at any time.
    writeFileSync(`${this.#file}.new`, JSON.stringify(this.#zone), { mode: 0o600 });
    renameSync(`${this.#file}.new`, this.#file);
  }
}
