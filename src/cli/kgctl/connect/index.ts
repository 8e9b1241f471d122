/** `kgctl connect`: joins this machine to the mesh as a Peer. */
import { type Action, defineAction } from "../../framework/command.ts";
import { EXIT } from "../../framework/errors.ts";
import { withInstallation } from "../clients.ts";
import { writeConfigFile } from "./config-file.ts";
import { CONNECT_FLAGS } from "./flags.ts";
import { connectOnLinux } from "./linux.ts";
import { createSession, type Platform, THIS_PLATFORM } from "./session.ts";

export function connectOn(platform: Platform): Action {
  return defineAction({
    usage: "[PEER] [FLAGS]",
    description: [
      "Creates the Peer, named after this machine by default, and keeps a WireGuard tunnel to the cluster",
      "until it is interrupted. Needs root. On macOS and Windows, it writes a file for the",
      "WireGuard app instead.",
    ].join("\n"),
    flags: CONNECT_FLAGS,
    operands: [{ name: "PEER", optional: true, complete: "peers" }],
    async run(values, io, _given, [name]) {
      const session = await createSession(platform, values, io, name);
      if (platform.name === "linux") return connectOnLinux(session);
      io.print(await withInstallation(values, (client) => writeConfigFile(session, client)));
      return EXIT.ok;
    },
  });
}

export const connect = connectOn(THIS_PLATFORM);
