/** The name server of a lab, on the internet: a process of its own, told by a file. */
import { readFileSync, renameSync, writeFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { LabError } from "../../errors.ts";
import type { Site } from "../../hosts/command.ts";
import { Daemon } from "../../hosts/daemon.ts";
import { NAME_SERVER_ADDRESS } from "../internet.ts";
import { READY } from "./index.ts";
import { EMPTY_ZONE, type Zone } from "./zone.ts";

export interface NameServerOptions {
  /** The internet. */
  readonly site: Site;
  readonly program: string;
  /** Files of its own. */
  readonly zoneFile: string;
  readonly log: string;
}

export class NameServer {
  readonly #file: string;
  #zone: Zone = EMPTY_ZONE;

  private constructor(file: string) {
    this.#file = file;
  }

  /** Starts it, without any name. @throws LabError `process` */
  static async start(options: NameServerOptions): Promise<NameServer> {
    const { site, program, zoneFile, log } = options;
    const server = new NameServer(zoneFile);
    server.change({});
    const command = [process.execPath, program, "dns", zoneFile, NAME_SERVER_ADDRESS];
    const daemon = await Daemon.start({ name: "name server", site, command, log });
    while (daemon.running && !readFileSync(log, "utf8").includes(READY)) await sleep(10);
    if (!daemon.running) throw new LabError("process", `cannot start the name server: ${daemon.tail()}`);
    return server;
  }

  /** What it answers at present. */
  get zone(): Zone {
    return this.#zone;
  }

  /** Changes what it answers, from the next question on. */
  change(change: Partial<Omit<Zone, "edition">>): void {
    const edition = this.#zone.edition + (change.names === undefined ? 0 : 1);
    this.#zone = { ...this.#zone, ...change, edition };
    // A question may come at any time: it finds the old file or the new one.
    writeFileSync(`${this.#file}.new`, JSON.stringify(this.#zone), { mode: 0o600 });
    renameSync(`${this.#file}.new`, this.#file);
  }
}
