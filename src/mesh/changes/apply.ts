/** Predicts the firewall's sets after a change, so that a driver need not read them back. */
import { mergePrefixes, textsOf } from "../../ip/index.ts";
import type { SetChange } from "../host-changes.ts";
import type { Firewall } from "../host-state.ts";

/** Applies set changes, and keeps every set sorted and free of overlaps. */
export function applyToFirewall(firewall: Firewall, changes: readonly SetChange[]): Firewall {
  const sets = { ...firewall.sets };
  for (const { set, add, remove } of changes) {
    const removed = textsOf(remove);
    const kept = (sets[set] ?? []).filter(({ text }) => !removed.has(text));
    sets[set] = mergePrefixes([...kept, ...add]);
  }
  return { ...firewall, sets };
}
