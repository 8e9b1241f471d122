import type { Claims } from "./claims.ts";
import type { Prober } from "./probes.ts";
import type { FailoverOptions, FailoverView, HostCondition, Message } from "./types.ts";

/** What the parts of the failover logic share. `Failover` keeps it current. */
export interface Context {
  readonly options: FailoverOptions;
  readonly claims: Claims;
  readonly prober: Prober;
  /** The witnesses that the previous agent had verified. Emptied when this node leads. */
  readonly restored: Set<string>;
  view: FailoverView;
  host: HostCondition;
  /** The leader of the local segment. */
  leader: string;
  send(to: string, type: Message["type"]): void;
}

export function isLocal({ claims, view }: Context, node: string): boolean {
  return claims.find(node)?.segment === view.local;
}

/** The nodes that must learn of a claim. Remote standbys come last, because they carry no traffic. */
export function audienceOf({ claims, view }: Context): { forwarding: string[]; standbys: string[] } {
  const leaders = view.remote.map((segment) => claims.winner(segment).leader);
  const local = new Set([...view.local.gateways, ...view.local.members.map(({ name }) => name)]);
  local.delete(view.self);
  return {
    forwarding: [...leaders, ...local],
    standbys: view.remote.flatMap(({ gateways }, index) =>
      gateways.filter((name) => name !== leaders[index]),
    ),
  };
}

/** A position that differs between names, so that nodes spread their probes and messages over the mesh. */
export function offsetOf(name: string): number {
  let hash = 0;
  for (let index = 0; index < name.length; index++)
    hash = Math.imul(hash ^ name.charCodeAt(index), 0x01000193);
  return hash >>> 8;
}

/** At most `count` items, starting at `offset` and wrapping around. */
export function sample<Item>(items: readonly Item[], offset: number, count: number): Item[] {
  const start = offset % Math.max(1, items.length);
  const tail = items.slice(start, start + count);
  return [...tail, ...items.slice(0, Math.min(start, count - tail.length))];
}
