import { run } from "../command.ts";
import type { Namespace } from "../namespace.ts";
import { faultsTable } from "../scenario/blueprint.ts";
import { type Heal, healOnce } from "./fault.ts";

export type RouterChain = "ip forward" | "bridge forward" | "ip output";

/**
 * Adds rules to a router atomically. Healing deletes only these rules and leaves the chain, because deleting
 * any chain makes the kernel drop all packets that a delay fault has queued in that namespace.
 */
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
