/** Starts the embedded API server as a process on a lab's control plane host. */
import { existsSync } from "node:fs";
import { join } from "node:path";
import { LabError } from "../../errors.ts";
import type { LabHost } from "../../hosts/host.ts";
import type { Folder } from "../../state-folder.ts";
import { pollUntil } from "../../wait.ts";
import { adminClient } from "../admin-client.ts";
import type { ApiServer } from "../api-server.ts";
import { type Certificates, clientKeyPair } from "../certificates.ts";
import type { ServeSettings } from "./server.ts";

export interface EmbeddedOptions {
  readonly host: LabHost;
  readonly address: string;
  readonly port: number;
  readonly certificates: Certificates;
  /** The user as which the lab sends its own requests. */
  readonly admin: string;
  readonly kubeletSocket: string;
  readonly state: Folder;
  readonly program: string;
  readonly signal: AbortSignal | undefined;
}

/** The server normally starts in about 200 ms. */
const START_TIMEOUT_MS = 15_000;

/** Resolves when the server is ready. @throws LabError `process` with the end of its log */
export async function startEmbedded(options: EmbeddedOptions): Promise<ApiServer> {
  const { host, address, port, certificates, kubeletSocket, state, program, signal } = options;
  const socketPath = join(state.path, "api.sock");
  const { ca, server, clients } = certificates;
  const settings: ServeSettings = { address, port, socketPath, kubeletSocket, ca, server };
  const file = state.write("apiserver.json", JSON.stringify(settings));
  const daemon = await host.startDaemon("apiserver", [process.execPath, program, "apiserver", file]);
  const client = adminClient({
    target: { path: socketPath },
    ca,
    ...clientKeyPair(certificates, options.admin),
  });
  const ready = async () =>
    existsSync(socketPath) && (await client.send("GET", "/readyz").catch(() => undefined))?.status === 200;
  if (!(await pollUntil(ready, { timeoutMs: START_TIMEOUT_MS, intervalMs: 10, process: daemon, signal }))) {
    const reason = daemon.running ? "it did not become ready" : "it exited";
    throw new LabError("process", `cannot start the API server: ${reason}\n${daemon.tail()}`);
  }
  return {
    ...client,
    ca,
    clients,
    socketPath,
    lost: daemon.ended,
    down: daemon.ended,
    freeze() {
      daemon.signal("SIGSTOP");
      return () => daemon.signal("SIGCONT");
    },
    async start() {
      if (!daemon.running) throw needsRealApiServer("restart the API server");
    },
    kill: () => Promise.reject(needsRealApiServer("kill the API server")),
    startAnother: () => Promise.reject(needsRealApiServer("start another API server")),
    compact: () => Promise.reject(needsRealApiServer("compact etcd")),
  };
}

/** @param action completes "cannot ...", as in `compact etcd` */
export function needsRealApiServer(action: string): LabError {
  return new LabError(
    "missing",
    `cannot ${action}: the embedded API server stores objects in its own memory (use a real one: --api=real or LAB_API=real)`,
  );
}
