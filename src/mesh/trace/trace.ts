/** Traces a request and its reply. */
import type { Address } from "../../ip/index.ts";
import type { Terminal, TracedMesh } from "./mesh.ts";
import type { Hop, Place, Trace, Transport } from "./types.ts";
import { Walk } from "./walk.ts";

export interface TraceOptions {
  /** The leader to which a Peer at either end sends everything that it has no other route for. */
  readonly via?: string | undefined;
}

/** Returns undefined if the two ends have no addresses of the same family. */
export function tracePath(
  mesh: TracedMesh,
  from: Terminal,
  to: Terminal,
  { via }: TraceOptions = {},
): Trace | undefined {
  const sourceFor = ({ family }: Address) => from.addresses.find((address) => address.family === family);
  const destination = to.addresses.find(sourceFor);
  const source = destination && sourceFor(destination);
  if (destination === undefined || source === undefined) return undefined;

  const there = new Walk(mesh, { from, to, source, destination, via });
  const request = there.run();
  const reply = request.outcome === "failed" ? null : there.reverse().run();
  return {
    from: { kind: from.kind, name: from.name, address: there.firstSource.text },
    to: { kind: to.kind, name: to.name, address: destination.text },
    reachable: reply !== null && reply.outcome !== "failed",
    request,
    reply,
    symmetric: reply !== null && isReverse(request.hops, reply.hops),
  };
}

function isReverse(request: readonly Hop[], reply: readonly Hop[]): boolean {
  const key = (from: Place, transport: Transport, to: Place) =>
    [from.kind, from.name, transport, to.kind, to.name].join(" ");
  const there = request.map(({ from, transport, to }) => key(from, transport, to));
  const back = reply.map(({ from, transport, to }) => key(to, transport, from)).reverse();
  return there.join("\n") === back.join("\n");
}
