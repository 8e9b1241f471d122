/** Reads the destinations for which the barrier has just dropped packets. */
import { type Address, FAMILIES } from "../../ip/index.ts";
import { NFT_TABLE } from "../../mesh/index.ts";
import { requireTools } from "../tools.ts";
import { DROPPED_SECONDS, droppedSetName, TABLE_FAMILY } from "./chain.ts";
import { entriesOfKind, parseListing, readElement } from "./listing.ts";
import { runProgram } from "./nft.ts";

/** Empty if the table is missing. @throws FirewallError, MissingToolError */
export async function listBarrierDrops(withinMs: number): Promise<Address[]> {
  const { nft } = requireTools(["nft"]);
  const found = FAMILIES.map(async (family) => {
    const args = ["-j", "list", "set", TABLE_FAMILY, NFT_TABLE, droppedSetName(family)];
    const { status, stdout } = await runProgram(nft, args, "");
    const [set] = status === 0 ? entriesOfKind(parseListing(stdout), "set") : [];
    const elements: readonly unknown[] = Array.isArray(set?.elem) ? set.elem : [];
    return elements.flatMap(
      (element) => (isRecent(element, withinMs) && readElement(element, family)?.[0]?.base) || [],
    );
  });
  return (await Promise.all(found)).flat();
}

/** Each drop renews the element's timeout. nft lists the time that remains, rounded down to seconds. */
function isRecent(element: unknown, withinMs: number): boolean {
  const { expires = 0 } = (element as { elem?: { expires?: number } }).elem ?? {};
  return (DROPPED_SECONDS - expires) * 1000 <= withinMs;
}
