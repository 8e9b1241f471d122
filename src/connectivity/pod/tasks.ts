/** Sends a test pod's traffic. */
import { createSocket } from "node:dgram";
import { getServers, Resolver } from "node:dns/promises";
import { once } from "node:events";
import { readFile } from "node:fs/promises";
import { connect, isIPv6 } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";
import { connect as connectTls } from "node:tls";
import { errorMessage, Semaphore } from "../../runtime/index.ts";
import type { Greeting, Outcome, Task } from "./protocol.ts";

/** A transfer counts as stalled after the same time without progress. */
const TIMEOUT_MS = 2_000;

const RETRY_MS = 250;

/** Enough for a greeting. */
const MIN_DATAGRAM_BYTES = 200;

type Echo = Extract<Task, { action: "tcp" | "udp" }>;

class Skipped extends Error {}

/** Small exchanges come first and one at a time, because their latency is reported. Retries overlap. */
export async function runTasks(tasks: readonly Task[]): Promise<Outcome[]> {
  const turns = new Semaphore(1);
  return Promise.all(
    tasks.map(async (task) => {
      let attempt: Promise<Outcome> | undefined;
      // A path that hangs gives up its turn, but not its attempt.
      await turns.run(() => {
        attempt = attemptOnce(task);
        return Promise.race([attempt, sleep(RETRY_MS)]);
      });
      const deadline = performance.now() + task.patienceMs;
      let outcome = await (attempt ?? attemptOnce(task));
      while (outcome.result === "failed" && performance.now() < deadline) {
        await sleep(RETRY_MS);
        outcome = await attemptOnce(task);
      }
      return outcome;
    }),
  );
}

async function attemptOnce(task: Task): Promise<Outcome> {
  const start = performance.now();
  try {
    const answeredAt = (await perform(task)) ?? performance.now();
    return { result: "passed", latencyMs: Math.round((answeredAt - start) * 10) / 10 };
  } catch (error) {
    const isTimeout = error instanceof Error && error.name === "AbortError";
    const reason = isTimeout ? "no answer" : ((error as NodeJS.ErrnoException).code ?? errorMessage(error));
    return { result: error instanceof Skipped ? "skipped" : "failed", reason };
  }
}

/** An echo resolves to the time of its first answer. */
async function perform(task: Task): Promise<number | undefined> {
  if (task.action === "tcp") return echoTcp(task);
  if (task.action === "udp") return echoUdp(task);
  if (task.action === "connect") await open(task.address, task.port);
  else if (task.action === "resolve") await resolve(task.name, task.address);
  else if (task.action === "api-server") await greetApiServer();
  else await clusterDomain().then(() => open(getServers()[0] ?? "", 53));
  return undefined;
}

async function echoTcp(task: Echo): Promise<number> {
  const socket = connect({ host: task.address, port: task.port, timeout: TIMEOUT_MS });
  let [greeting, echoed, connectedAt] = ["", -1, 0];
  socket.on("connect", () => {
    connectedAt = performance.now();
  });
  socket.on("timeout", () => {
    const progress = `the transfer stalled after ${Math.max(0, echoed)} of ${task.bytes} bytes`;
    socket.destroy(new Error(connectedAt === 0 ? "no answer" : progress));
  });
  socket.write(Buffer.alloc(task.bytes));
  for await (const chunk of socket as AsyncIterable<Buffer>) {
    const end = echoed < 0 ? chunk.indexOf("\n") : -1;
    if (echoed < 0) greeting += chunk.toString("utf8", 0, end < 0 ? undefined : end);
    if (end >= 0) verify(greeting, task);
    if (end >= 0 || echoed >= 0) echoed = Math.max(0, echoed) + chunk.length - end - 1;
    if (echoed >= task.bytes) return connectedAt;
  }
  throw new Error("the connection was closed");
}

async function echoUdp(task: Echo): Promise<number> {
  // A new socket has a new port, so conntrack does not repeat what it decided before the Service existed.
  const socket = createSocket(isIPv6(task.address) ? "udp6" : "udp4");
  const signal = AbortSignal.timeout(TIMEOUT_MS);
  try {
    socket.connect(task.port, task.address);
    await once(socket, "connect", { signal });
    socket.send(Buffer.alloc(Math.max(task.bytes, MIN_DATAGRAM_BYTES)));
    const [reply] = await once(socket, "message", { signal });
    verify(String(reply), task);
    return performance.now();
  } finally {
    socket.close();
  }
}

function verify(text: string, expected: Echo): void {
  const { name, source } = parseGreeting(text);
  if (name !== expected.name) throw new Error("another program answered");
  if (source !== (expected.source ?? source))
    throw new Error(`the source address was changed from ${expected.source} to ${source}`);
}

function parseGreeting(text: string): Partial<Greeting> {
  try {
    return JSON.parse(text) ?? {};
  } catch {
    return {};
  }
}

async function open(host: string, port: number): Promise<void> {
  const socket = connect({ host, port });
  await once(socket, "connect", { signal: AbortSignal.timeout(TIMEOUT_MS) }).finally(() => socket.destroy());
}

async function greetApiServer(): Promise<void> {
  const { KUBERNETES_SERVICE_HOST: host, KUBERNETES_SERVICE_PORT: port } = process.env;
  if (host === undefined) throw new Skipped("the pod has no KUBERNETES_SERVICE_HOST");
  // Nothing is sent, so the server's identity does not matter.
  const socket = connectTls({ host, port: Number(port), rejectUnauthorized: false });
  const signal = AbortSignal.timeout(TIMEOUT_MS);
  await once(socket, "secureConnect", { signal }).finally(() => socket.destroy());
}

async function resolve(name: string, expected: string): Promise<void> {
  const domain = await clusterDomain();
  const resolver = new Resolver({ timeout: TIMEOUT_MS, tries: 1 });
  const fullName = name.endsWith(".") ? name : `${name}.${domain}`;
  const found = await (isIPv6(expected) ? resolver.resolve6(fullName) : resolver.resolve4(fullName));
  if (!found.includes(expected)) throw new Error(`${fullName} is ${found.join(", ")} instead of ${expected}`);
}

/** The kubelet adds its search domains only if it knows a cluster DNS server. */
async function clusterDomain(): Promise<string> {
  const [, domain] = /^search .*\ssvc\.(\S+)/m.exec(await readFile("/etc/resolv.conf", "utf8")) ?? [];
  if (domain === undefined) throw new Skipped("the kubelet gives pods no cluster DNS");
  return domain;
}
