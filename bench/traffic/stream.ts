/** Measures one TCP stream between two pods. */
import type { Lab, Pod } from "../../src/lab/index.ts";
import { pollUntil } from "../../src/lab/wait.ts";

/** iperf3 has no time limit of its own. */
const GRACE_SECONDS = 8;

/** A pod, or a host with its own prober. */
type Sender = Pick<Pod, "host" | "prober">;

let nextPort = 5201;

/** Mbit/s received. Each stream has its own server, because one that has lost a client turns the next ones away. */
export async function streamBetween(lab: Lab, from: Sender, to: Pod, seconds: number): Promise<number> {
  const port = String(nextPort++);
  const server = await lab
    .host(to.host)
    .startDaemon(`iperf3-${port}`, [...inPod(to), "iperf3", "-s", "-p", port, "--forceflush"]);
  try {
    await pollUntil(async () => server.tail().includes("listening"), { timeoutMs: 30_000, intervalMs: 10 });
    const client = ["iperf3", "-J", "-c", to.address, "-p", port, "-t", String(seconds)];
    const text = await lab
      .host(from.host)
      .run([...inPod(from), "timeout", String(seconds + GRACE_SECONDS), ...client]);
    const { end, error } = JSON.parse(text) as {
      end: { sum_received?: { bits_per_second: number } };
      error?: string;
    };
    if (end.sum_received === undefined) throw new Error(`iperf3 failed: ${error}`);
    return end.sum_received.bits_per_second / 1e6;
  } finally {
    await server.stop();
  }
}

/** A command prefix that enters a pod's network namespace. */
function inPod(pod: Sender): string[] {
  return ["nsenter", `--net=/proc/${pod.prober.hello.inner}/ns/net`];
}
