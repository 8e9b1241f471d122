/**
 * A service address without kube-proxy, which needs a kubelet's cluster around it: on every node the rules that kube-proxy would make for a ClusterIP
 * with one pod behind it. Who comes from outside the cluster enters by one node and has to leave by it: such sources are masqueraded there, as
 * kube-proxy does with `--cluster-cidr`.
 */
import { addressAt, parsePrefix } from "../../ip/index.ts";
import { LabError } from "../errors.ts";
import type { PathEnd } from "../probes/paths.ts";
import type { LabHost } from "./host.ts";
import type { Pod } from "./pod.ts";

export interface ServiceOptions {
  /** Name of the cluster. */
  readonly name: string;
  /** Range of the cluster's pods. */
  readonly pods: string;
  /** Range of its service addresses, of which the service gets the tenth. */
  readonly services: string;
  /** Who answers. */
  readonly pod: Pod;
}

/** Makes a service on the nodes of a cluster. Gives it as an end of paths, `svc-CLUSTER`; what answers there is the pod. */
export async function serveService(nodes: readonly LabHost[], options: ServiceOptions): Promise<PathEnd> {
  const { name, pod } = options;
  const address = serviceAddress(options.services);
  const input = serviceRules(address, pod.address, options.pods);
  await Promise.all(nodes.map((node) => node.run(["nft", "-f", "-"], { input })));
  return { name: `svc-${name}`, address, prober: pod.prober, mtu: pod.mtu };
}

function serviceAddress(range: string): string {
  const prefix = parsePrefix(range);
  const address = prefix === undefined ? undefined : addressAt(prefix, 10);
  if (address === undefined)
    throw new LabError("scenario", `cannot make a service in ${range}: no such address`);
  return address.text;
}

/** Text for `nft -f`; made again it replaces what is there. */
function serviceRules(address: string, pod: string, pods: string): string {
  const there = `ip daddr ${address} dnat to ${pod}`;
  return `table ip service
delete table ip service
table ip service {
  chain prerouting {
    type nat hook prerouting priority dstnat
    ${there}
  }
  chain output {
    type nat hook output priority -100
    ${there}
  }
  chain postrouting {
    type nat hook postrouting priority srcnat
    ct status dnat ct original ip daddr ${address} ip saddr != ${pods} masquerade
  }
}
`;
}
