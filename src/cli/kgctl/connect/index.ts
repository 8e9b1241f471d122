/** `kgctl connect`: joins this machine to the mesh as a Peer. */

import { ConfigError, type KubeClient } from "../../../kube/index.ts";
import { InputError } from "../../../runtime/index.ts";
import {
  type Platform,
  requirePrivileges,
  runConnection,
  type Session,
  SUDO_ADVICE,
  THIS_PLATFORM,
} from "../../../vpn/index.ts";
import { type Action, defineAction } from "../../framework/command.ts";
import { EXIT } from "../../framework/errors.ts";
import { withInstallation } from "../clients.ts";
import { STOP_SIGNALS } from "../interrupt.ts";
import { writeConfigFile } from "./config-file.ts";
import { CONNECT_FLAGS, type ConnectValues } from "./flags.ts";
import { createSession } from "./session.ts";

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
      if (platform.name === "linux") return connectOnLinux(session, values);
      io.print(await withInstallation(values, (client) => writeConfigFile(session, client)));
      return EXIT.ok;
    },
  });
}

export const connect = connectOn(THIS_PLATFORM);

async function connectOnLinux(session: Session, values: ConnectValues): Promise<number> {
  requirePrivileges();
  try {
    return await withInstallation(values, (client) => runUntilStopped(session, client));
  } catch (error) {
    const { SUDO_USER, KUBECONFIG } = process.env;
    const isHidden = SUDO_USER !== undefined && !KUBECONFIG && values.kubeconfig === undefined;
    if (isHidden && error instanceof ConfigError) throw new InputError(`${error.message}; ${SUDO_ADVICE}`);
    throw error;
  }
}

async function runUntilStopped(session: Session, client: KubeClient): Promise<number> {
  const stop = new AbortController();
  // The handlers stay during the clean-up. Under sudo, one Ctrl-C can arrive twice.
  const onSignal = () => stop.abort();
  for (const name of STOP_SIGNALS) process.on(name, onSignal);
  try {
    return (await runConnection(session, client, stop.signal)) ? EXIT.ok : EXIT.failed;
  } finally {
    for (const name of STOP_SIGNALS) process.off(name, onSignal);
  }
}
