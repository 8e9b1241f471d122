/** Reads how many packets the access rules have allowed and denied since the table was last replaced. */
import { NFT_TABLE } from "../../mesh/index.ts";
import { requireTools } from "../tools.ts";
import { VERDICT_CHAINS } from "./access.ts";
import { TABLE_FAMILY } from "./chain.ts";
import { entriesOfKind, field, parseListing } from "./listing.ts";
import { runProgram } from "./nft.ts";

/**
 * Counts the packets that access lists have given this verdict. Returns undefined if its chain is missing.
 * @throws FirewallError, MissingToolError
 */
export async function countAccessPackets(verdict: keyof typeof VERDICT_CHAINS): Promise<number | undefined> {
  const args = ["-j", "list", "chain", TABLE_FAMILY, NFT_TABLE, VERDICT_CHAINS[verdict]];
  const { status, stdout } = await runProgram(requireTools(["nft"]).nft, args, "");
  const [rule] = status === 0 ? entriesOfKind(parseListing(stdout), "rule") : [];
  const packets = field(field(Array.isArray(rule?.expr) ? rule.expr[0] : undefined, "counter"), "packets");
  return typeof packets === "number" ? packets : undefined;
}
