/**
 * Firewall rules of faults on routers. They stand in a chain that stays: a kernel that loses any chain of a network throws away all
 * packets that wait in a queue there, and other faults have some.
 */

import { run } from "../command.ts";
import type { Namespace } from "../namespace.ts";
import { faultsTable } from "../scenario/blueprint.ts";
import { type Heal, healOnce } from "./fault.ts";

/** A chain for faults on a router: of what it forwards, of what it bridges, or of what it says itself. */
export type RouterChain = "ip forward" | "bridge forward" | "ip output";

/** Adds rules to a chain; all of them or, when one is refused, none. Healing takes out these and no others. */
export async function addRouterRules(
  router: Namespace,
  chain: RouterChain,
  rules: readonly string[],
): Promise<Heal> {
  const [family = "ip", name = "forward"] = chain.split(" ");
  const where = `${family} faults ${name}`;
  const bridge = family === "bridge" ? faultsTable("bridge", ["forward"]) : "";
  const text = [bridge, ...rules.map((rule) => `add rule ${where} ${rule}`), ""].join("\n");
  const added = await run(router, ["nft", "--echo", "--handle", "-f", "-"], { input: text });
  const handles = [...added.matchAll(/^add rule .* # handle (\d+)$/gm)].map((match) => match[1]);
  return healOnce(async () => {
    const lines = handles.map((handle) => `delete rule ${where} handle ${handle}\n`);
    await run(router, ["nft", "-f", "-"], { input: lines.join("") });
  });
}
