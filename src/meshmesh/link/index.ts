/** Checks each link by reading from the other cluster's etcd with the endpoint and files that Cilium was given. */
export { createLinkMonitor, type LinkMonitor } from "./monitor.ts";
