/** The embedded API server, as a process on the control plane's host. */
import { existsSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { LabError } from "../../errors.ts";
import type { Daemon } from "../../hosts/daemon.ts";
import type { LabHost } from "../../hosts/host.ts";
import type { Folder } from "../../state-folder.ts";
import { patient } from "../../wait.ts";
import { type Endpoint, expectOf, send } from "../admin-client.ts";
import type { ApiServer } from "../api-server.ts";
import type { Certificates } from "../certificates.ts";

/** What the hidden verb `lab apiserver` reads from its file. */
export interface ApiServerSettings {
  /** Address and port to listen on. */
  readonly address: string;
  readonly port: number;
  /** UNIX socket that leads to the same server. */
  readonly socketPath: string;
  readonly ca: string;
  readonly server: { readonly cert: string; readonly key: string };
}

export interface EmbeddedOptions {
  readonly host: LabHost;
  readonly address: string;
  readonly port: number;
  readonly certificates: Certificates;
  /** User of system:masters, as who the lab asks. */
  readonly admin: string;
  readonly state: Folder;
  readonly program: string;
  readonly signal: AbortSignal | undefined;
}

/** Milliseconds that the API server may take to answer for the first time; it takes some 200. */
const START_TIMEOUT = 15_000;

/** Starts it and waits until it answers. @throws LabError `process` with its last words */
export async function startEmbedded(options: EmbeddedOptions): Promise<ApiServer> {
  const { host, address, port, certificates, state, program } = options;
  const socketPath = join(state.path, "api.sock");
  const { ca, server, clients } = certificates;
  const settings: ApiServerSettings = { address, port, socketPath, ca, server };
  const file = state.write("apiserver.json", JSON.stringify(settings));
  const daemon = await host.startDaemon("apiserver", [process.execPath, program, "apiserver", file]);
  const pair = clients[options.admin];
  if (pair === undefined)
    throw new LabError("missing", `cannot start the API server: no certificate of ${options.admin}`);
  const endpoint: Endpoint = { target: { path: socketPath }, ca, ...pair };
  await waitUntilReady(endpoint, socketPath, daemon, options.signal);
  return {
    ca,
    clients,
    socketPath,
    lost: daemon.ended,
    down: daemon.ended,
    send: (...request) => send(endpoint, ...request),
    expect: (...request) => expectOf(endpoint, ...request),
    freeze() {
      daemon.signal("SIGSTOP");
      return () => daemon.signal("SIGCONT");
    },
    start: async () => {
      if (!daemon.running) await inMemory("start the API server again");
    },
    kill: () => inMemory("kill the API server"),
    startAnother: () => inMemory("start another API server"),
    compact: () => inMemory("compact etcd"),
  };
}

async function inMemory(what: string): Promise<never> {
  throw notInMemory(what);
}

/** Of what only a real API server can have done to it. @param what e.g. `compact etcd` */
export function notInMemory(what: string): LabError {
  return new LabError(
    "missing",
    `cannot ${what}: the embedded one has its objects in its own memory (use a real one: --api=real or LAB_API=real)`,
  );
}

async function waitUntilReady(
  endpoint: Endpoint,
  socketPath: string,
  daemon: Daemon,
  signal: AbortSignal | undefined,
): Promise<void> {
  const deadline = Date.now() + patient(START_TIMEOUT);
  for (;;) {
    if (existsSync(socketPath)) {
      const reply = await send(endpoint, "GET", "/readyz").catch(() => undefined);
      if (reply?.status === 200) return;
    }
    if (!daemon.running || Date.now() > deadline) {
      const reason = daemon.running ? "not ready" : "it ended";
      throw new LabError("process", `cannot start the API server: ${reason}\n${daemon.tail()}`);
    }
    await sleep(10, undefined, { signal });
  }
}
