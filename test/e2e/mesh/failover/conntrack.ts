/** Makes conntrack on the gateways reject connections that move between them, and counts the exempted packets. */
import { run } from "../../../../src/lab/hosts/command.ts";
import type { LabHost, Pod } from "../../../../src/lab/index.ts";

/** With `limitWindows`, the lab's connections advance by several TCP windows in this time. */
export const WINDOWS_PASSED_MS = 3000;

/** Stops conntrack from picking connections up in mid-stream. */
export function makeConntrackStrict(host: LabHost): Promise<unknown> {
  const script = `
    nft 'add table inet count; add chain inet count forward { type filter hook forward priority 10; }'
    nft 'add rule inet count forward meta l4proto tcp ct state untracked counter'
    echo 0 > /proc/sys/net/netfilter/nf_conntrack_tcp_loose`;
  return host.run(["sh", "-ec", script]);
}

/** With small TCP windows, a former leader's conntrack entries are soon outdated. */
export function limitWindows(pods: readonly Pod[]): Promise<unknown> {
  const script = "ip -4 route | grep via | while read -r route; do ip route change $route window 4096; done";
  return Promise.all(pods.map(({ target }) => run(target, ["sh", "-ec", script])));
}

export async function untrackedPackets(host: LabHost): Promise<number> {
  return Number(/packets (\d+)/.exec(await host.run(["nft", "list table inet count"]))?.[1]);
}
