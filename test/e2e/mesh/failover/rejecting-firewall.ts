/** Leaders whose firewall answers the packets that it does not forward. */
import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import { type Heal, type LabHost, scaledTimeout, waitForTraffic } from "../../../../src/lab/index.ts";
import type { FailoverMesh } from "./support.ts";

/** How many public firewall scripts end their forward chain. */
export const REJECT_ALL = "meta l4proto tcp reject with tcp reset; reject";

let tables = 0;

/** Adds a forward chain, which runs after those that were added before. */
export async function filterForwarded(host: LabHost, rules: string): Promise<Heal> {
  const table = `inet other${++tables}`;
  await host.run([
    "nft",
    `table ${table} { chain c { type filter hook forward priority ${tables}; ${rules}; }; }`,
  ]);
  return async () => void (await host.run(["nft", `delete table ${table}`]));
}

/** Drops the standbys' echoes, but not the pings between pods with which the lab observes the traffic. */
export async function dropForwardedIcmp(hosts: readonly LabHost[]): Promise<void> {
  const pods = hosts.flatMap((host) => host.pods);
  const passes = pods.map(
    ({ address }) => `${address.includes(":") ? "ip6" : "ip"} saddr ${address} accept; `,
  );
  for (const host of hosts)
    await filterForwarded(host, `${passes.join("")}meta l4proto { icmp, icmpv6 } drop`);
  // A standby switches to TCP after 2 s without a reply.
  await sleep(3000);
}

/** Such a firewall resets open connections, so this asserts only that a standby restores the traffic. */
export async function assertReplaced(mesh: FailoverMesh, rules: string): Promise<void> {
  await mesh.settle();
  const leader = (await mesh.leader("a")) ?? assert.fail("nobody leads");
  const heal = await filterForwarded(mesh.lab.host(leader), rules);
  try {
    const others = mesh.nodesOf("a").filter((node) => node !== leader);
    const next = await mesh.waitForLeader(others);
    assert.ok(await waitForTraffic([mesh.pod(next), mesh.pod("b1")], scaledTimeout(10_000)));
  } finally {
    await heal();
  }
}
