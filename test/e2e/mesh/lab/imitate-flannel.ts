/** Creates the kernel state of flanneld, for tests that do not run the real program. */
import { runIp } from "../../../../src/lab/hosts/command.ts";
import type { LabHost } from "../../../../src/lab/index.ts";
import { podCIDROf } from "../../flannel/cluster.ts";
import { POD_NETWORK } from "../../flannel/scenario.ts";

/** The VXLAN link, its entries for every other node, and the effect of `--ip-masq`. */
export async function imitateFlannel(node: LabHost, nodes: readonly LabHost[]): Promise<void> {
  const base = (host: LabHost) => podCIDROf(host).replace("/24", "");
  const mac = (host: LabHost) => `02:00:00:00:00:0${nodes.indexOf(host)}`;
  const others = nodes.filter((other) => other !== node);
  await runIp(node.target, [
    `link add flannel.1 address ${mac(node)} mtu 1450 up type vxlan id 1 local ${node.address} dstport 8472 nolearning`,
    `addr add ${base(node)}/32 dev flannel.1`,
    ...others.flatMap((other) => [
      `neigh add ${base(other)} lladdr ${mac(other)} dev flannel.1 nud permanent`,
      `route add ${podCIDROf(other)} via ${base(other)} dev flannel.1 onlink`,
    ]),
  ]);
  const entries = others.map((other) => `fdb add ${mac(other)} dev flannel.1 dst ${other.address}\n`);
  await node.run(["bridge", "-batch", "-"], { input: entries.join("") });
  const input = `*nat
-A POSTROUTING -d ${podCIDROf(node)} -j RETURN
-A POSTROUTING -s ${POD_NETWORK} ! -d ${POD_NETWORK} -j MASQUERADE
-A POSTROUTING ! -s ${POD_NETWORK} -d ${POD_NETWORK} -j MASQUERADE
COMMIT
`;
  await node.run([`iptables-${node.name.startsWith("north") ? "nft" : "legacy"}-restore`], { input });
}
