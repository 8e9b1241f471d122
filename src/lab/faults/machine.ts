/** What single faults need of the machine: tried where only a trial tells, and named with what would help. */
import { spawnSync } from "node:child_process";
import { BASE_ENVIRONMENT } from "../command.ts";
import { LabError } from "../errors.ts";
import { requireProgram } from "../preflight.ts";
import { tableText } from "./table.ts";

/** @throws LabError `missing` on a kernel that cannot choose packets by chance */
export function checkNumgen(): void {
  tryRule("lose packets by chance", "ip", "numgen random mod 10 < 1 drop", "CONFIG_NFT_NUMGEN");
}

/** @throws LabError `missing` on a kernel that cannot look into packets that it bridges */
export function checkBridgeFilter(): void {
  tryRule("drop packets within a LAN", "bridge", "ip saddr 192.0.2.1 drop", "CONFIG_NF_TABLES_BRIDGE");
}

/** @throws LabError `missing` on a kernel that cannot hand packets over, or without what it is told by */
export function checkPacketQueue(): void {
  requireProgram("iptables", "delay packets");
  const rule = ["-t", "mangle", "-A", "FORWARD", "-j", "NFQUEUE", "--queue-num", "1", "--queue-bypass"];
  const { status, stderr } = spawnSync("unshare", ["--net", "iptables", ...rule], {
    env: BASE_ENVIRONMENT,
    encoding: "utf8",
  });
  const options = "CONFIG_NETFILTER_XT_TARGET_NFQUEUE and CONFIG_NETFILTER_NETLINK_QUEUE";
  if (status !== 0)
    throw lacking(
      "delay packets",
      `this kernel refuses a queue: ${stderr.trim().split("\n")[0]}; it needs ${options}`,
    );
}

/** Tries a rule in an empty network of its own, which ends with the command. */
export function tryRule(purpose: string, family: "ip" | "bridge", rule: string, option: string): void {
  const text = tableText(`${family} probe`, [
    { hook: "type filter hook forward priority 0;", rules: [rule] },
  ]);
  const { status, stderr } = spawnSync("unshare", ["--net", "nft", text], {
    env: BASE_ENVIRONMENT,
    encoding: "utf8",
  });
  if (status === 0) return;
  throw lacking(
    purpose,
    `this kernel refuses "${rule}": ${stderr.trim().split("\n")[0]}; it needs ${option}`,
  );
}

function lacking(purpose: string, reason: string): LabError {
  return new LabError("missing", `cannot ${purpose}: ${reason}`);
}
