/** Checks for the kernel features that some faults need, by trying them in an empty network namespace. */
import { spawnSync } from "node:child_process";
import { LabError } from "../errors.ts";
import { BASE_ENVIRONMENT } from "../hosts/command.ts";
import { requireProgram } from "../preflight.ts";
import { tableText } from "./nftables.ts";

export function checkNumgen(): void {
  tryRule("drop packets at random", "ip", "numgen random mod 10 < 1 drop", "CONFIG_NFT_NUMGEN");
}

export function checkBridgeFilter(): void {
  tryRule("drop packets within a LAN", "bridge", "ip saddr 192.0.2.1 drop", "CONFIG_NF_TABLES_BRIDGE");
}

export function checkPacketQueue(): void {
  requireProgram("iptables", "delay packets");
  const rule = ["-t", "mangle", "-A", "FORWARD", "-j", "NFQUEUE", "--queue-num", "1", "--queue-bypass"];
  const { status, stderr } = spawnSync("unshare", ["--net", "iptables", ...rule], {
    env: BASE_ENVIRONMENT,
    encoding: "utf8",
  });
  const options = "CONFIG_NETFILTER_XT_TARGET_NFQUEUE and CONFIG_NETFILTER_NETLINK_QUEUE";
  if (status !== 0)
    throw unsupported(
      "delay packets",
      `the kernel rejects NFQUEUE: ${stderr.trim().split("\n")[0]}; it needs ${options}`,
    );
}

/** @throws LabError `missing`, naming the kernel `option`, if nftables rejects the rule */
export function tryRule(purpose: string, family: "ip" | "bridge", rule: string, option: string): void {
  const text = tableText(`${family} probe`, [
    { hook: "type filter hook forward priority 0;", rules: [rule] },
  ]);
  const { status, stderr } = spawnSync("unshare", ["--net", "nft", text], {
    env: BASE_ENVIRONMENT,
    encoding: "utf8",
  });
  if (status === 0) return;
  throw unsupported(
    purpose,
    `the kernel rejects "${rule}": ${stderr.trim().split("\n")[0]}; it needs ${option}`,
  );
}

function unsupported(purpose: string, reason: string): LabError {
  return new LabError("missing", `cannot ${purpose}: ${reason}`);
}
