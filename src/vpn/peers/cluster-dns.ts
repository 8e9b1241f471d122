/** Finds the cluster's DNS server and domain, for the configuration of a client. */
import { SERVICES } from "../../clustermesh/index.ts";
import { type Address, parseAddress } from "../../ip/index.ts";
import {
  CONFIG_MAPS,
  fieldsOf,
  ignoreUnreadable,
  isForbidden,
  isNotFound,
  type KubeClient,
} from "../../kube/index.ts";
import { InputError } from "../../runtime/index.ts";
import type { ClientDns } from "./client-config.ts";

const DNS_NAMESPACE = "kube-system";

/** CoreDNS keeps the label of kube-dns, even in distributions that rename the Service. */
const DNS_SELECTOR = "k8s-app=kube-dns";

/** Discovers the values that are not given. @throws InputError if the cluster has no DNS Service */
export async function readClusterDns(
  client: KubeClient,
  given: { readonly server?: Address | undefined; readonly domain?: string | undefined },
): Promise<ClientDns> {
  const server = given.server ?? (await readDnsServer(client));
  const domain = given.domain ?? (await readClusterDomain(client)) ?? "cluster.local";
  return { servers: [server], search: [`svc.${domain}`, domain] };
}

async function readDnsServer(client: KubeClient): Promise<Address> {
  const notFound = (reason: string) =>
    new InputError(`cannot find the cluster's DNS: ${reason}; pass --dns-server`);
  const { items } = await client
    .list(SERVICES, { namespace: DNS_NAMESPACE, labelSelector: DNS_SELECTOR })
    .catch((error: unknown) => {
      if (!isNotFound(error) && !isForbidden(error)) throw error;
      throw notFound(`the Services in ${DNS_NAMESPACE} cannot be listed`);
    });
  const [address] = items.flatMap(({ spec }) => {
    const { clusterIP, ports } = fieldsOf(spec);
    const servesDns = Array.isArray(ports) && ports.some((port) => fieldsOf(port).port === 53);
    return servesDns ? (parseAddress(String(clusterIP)) ?? []) : [];
  });
  if (address !== undefined) return address;
  throw notFound(`no Service in ${DNS_NAMESPACE} has the label ${DNS_SELECTOR} and a cluster IP`);
}

/** The first zone of the `kubernetes` plugin in CoreDNS's configuration. */
async function readClusterDomain(client: KubeClient): Promise<string | undefined> {
  const config = await client
    .get(CONFIG_MAPS, "coredns", { namespace: DNS_NAMESPACE })
    .catch(ignoreUnreadable);
  return /^\s*kubernetes[ \t]+([a-z0-9][a-z0-9.-]*[a-z0-9])\.?\s/m.exec(config?.data?.Corefile ?? "")?.[1];
}
