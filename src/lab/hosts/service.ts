/**
 * Emulates a ClusterIP Service with one backend pod, because the lab cannot run kube-proxy. Traffic from
 * outside the cluster's pod CIDR is masqueraded, as with kube-proxy's `--cluster-cidr`, so that replies leave
 * through the node where the request entered.
 */
import { addressAt, parsePrefix } from "../../ip/index.ts";
import { LabError } from "../errors.ts";
import type { PathEnd } from "../probes/paths.ts";
import type { LabHost } from "./host.ts";
import type { Pod } from "./pod.ts";

export interface ServiceOptions {
  /** The cluster's name. */
  readonly name: string;
  /** The cluster's pod CIDR. */
  readonly pods: string;
  /** The cluster's service CIDR. The Service gets the address at offset 10. */
  readonly services: string;
  /** The backend. */
  readonly pod: Pod;
}

/** Installs the Service's rules on the nodes, and returns it as a probe endpoint named `svc-CLUSTER`. */
export async function createService(nodes: readonly LabHost[], options: ServiceOptions): Promise<PathEnd> {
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
    throw new LabError("scenario", `cannot create a Service in ${range}: the CIDR is invalid or too small`);
  return address.text;
}

/** Input for `nft -f`, which replaces any previous rules. */
function serviceRules(address: string, pod: string, pods: string): string {
  const dnat = `ip daddr ${address} dnat to ${pod}`;
  return `table ip service
delete table ip service
table ip service {
  chain prerouting {
    type nat hook prerouting priority dstnat
    ${dnat}
  }
  chain output {
    type nat hook output priority -100
    ${dnat}
  }
  chain postrouting {
    type nat hook postrouting priority srcnat
    ct status dnat ct original ip daddr ${address} ip saddr != ${pods} masquerade
  }
}
`;
}
