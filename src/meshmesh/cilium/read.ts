/** Chooses which of Cilium's objects to read, and reads or watches them. */
import type { KubeClient, RawObject } from "../../kube/index.ts";
import type { CiliumOptions, Problem } from "../model/index.ts";
import { createRestartBatcher } from "./apply.ts";
import { dataOf, entrySecretOf, secretText, serviceOf, usersOf, workloadOf } from "./objects.ts";
import * as plan from "./plan/index.ts";
import { type LookUp, type Reader, readOnce, type WatchOptions, watchValue } from "./reader.ts";

function collectSnapshot(reader: Reader, options: CiliumOptions): plan.CiliumSnapshot {
  const workload = (kind: "Deployment" | "DaemonSet", name: string) =>
    reader.object(kind, name, (object) => workloadOf(kind, object));
  const bundle = (mount: plan.Mount | undefined) => {
    if (mount?.key === undefined) return undefined;
    const { kind, name, key } = mount;
    const project = (object: RawObject) =>
      kind === "Secret" ? secretText(object, key) : dataOf(object)[key];
    return reader.object(kind, name, project, { optional: true, use: key }) || undefined;
  };
  const secret = <T extends { certificate: string }>(name: string, project: (secret: RawObject) => T) => {
    const value = reader.object("Secret", name, project);
    return value?.certificate ? value : undefined;
  };
  const publicPart = (object: RawObject) => ({
    certificate: secretText(object, "tls.crt"),
    ca: secretText(object, "ca.crt"),
  });

  const config = reader.object("ConfigMap", plan.CONFIG, dataOf);
  const service = reader.object("Service", plan.APISERVER, serviceOf);
  const workloads = {
    agent: workload("DaemonSet", plan.AGENT),
    apiserver: workload("Deployment", plan.APISERVER),
  };
  const { kvstoreMesh, clientMinor, usesLocalCert } = plan.detectInstallation(workloads, options);
  const bundles = plan.findBundles(workloads);
  const needsOperator = options.hostAliases || (kvstoreMesh === "off" && (clientMinor ?? 20) < 20);
  const needsNodes =
    plan.needsNodeRanges(config, options) || (plan.usesNodePort(service) && options.addresses.length === 0);
  const snapshot: plan.CiliumSnapshot = {
    config,
    service,
    ...workloads,
    operator: needsOperator
      ? reader.object("Deployment", plan.OPERATOR, (object) => workloadOf("Deployment", object), {
          optional: true,
        })
      : undefined,
    nodes: needsNodes ? reader.nodes() : undefined,
    clustermesh: reader.object("Secret", plan.CLUSTERMESH_SECRET, entrySecretOf),
    kvstoremesh: reader.object("Secret", plan.KVSTOREMESH_SECRET, entrySecretOf),
    users: reader.object("ConfigMap", plan.USERS, usersOf),
    server: secret(plan.SERVER_CERT, publicPart),
    remote: secret(plan.REMOTE_CERT, (object) => ({
      ...publicPart(object),
      key: secretText(object, "tls.key"),
    })),
    local: usesLocalCert ? secret(plan.LOCAL_CERT, publicPart) : undefined,
    authority: options.separateCas ? secret(plan.AUTHORITY, authorityOf) : undefined,
    serverBundle: bundle(bundles.server),
    clientBundle: bundle(bundles.client),
  };
  const name = plan.nameToResolve(snapshot, options);
  return name === undefined || !snapshot.server ? snapshot : { ...snapshot, resolved: reader.resolve(name) };
}

/** In cert-manager's layout, `tls.crt` belongs to the key, and `ca.crt` is its issuer. */
function authorityOf(secret: RawObject) {
  const stem = dataOf(secret)["ca.key"] ? "ca" : "tls";
  return { certificate: secretText(secret, `${stem}.crt`), key: secretText(secret, `${stem}.key`) };
}

export function readCilium(
  client: KubeClient,
  options: CiliumOptions,
  lookUp: LookUp,
): Promise<plan.CiliumSnapshot> {
  return readOnce({ client, namespace: options.namespace, lookUp }, (reader) =>
    collectSnapshot(reader, options),
  );
}

export interface CiliumWatch {
  /** Undefined until every needed object has been read. It keeps its identity until something changes. */
  snapshot(): plan.CiliumSnapshot | undefined;
  problems(): Problem[];
  /** Returns the part of a plan that is due, and calls `onChange` when the rest is. Pass it every plan. */
  batch(planned: plan.CiliumPlan): Pick<plan.CiliumPlan, "writes" | "namespace">;
  stop(): Promise<void>;
}

export function watchCilium(
  input: Omit<WatchOptions, "namespace"> & { readonly options: CiliumOptions },
): CiliumWatch {
  const { options } = input;
  const watch = watchValue({ ...input, namespace: options.namespace }, (reader) =>
    collectSnapshot(reader, options),
  );
  const batcher = createRestartBatcher(input.clock, input.onChange);
  return {
    snapshot: watch.value,
    problems: watch.problems,
    batch: ({ namespace, writes }) => ({ namespace, writes: batcher.due(writes) }),
    stop() {
      batcher.stop();
      return watch.stop();
    },
  };
}

export interface ResolvedAddress {
  /** The DNS name if there is one, and otherwise `ip`. */
  readonly host: string;
  readonly ip: string;
  readonly port: number;
}

/**
 * Follows the address of a Service, or of a DNS name. While there is none, the last one stays.
 * @param target the name of the Service, or a DNS name and the port
 */
export function watchAddress(
  input: WatchOptions,
  target: string | { readonly name: string; readonly port: number },
) {
  let last: ResolvedAddress | undefined;
  const watch = watchValue(input, (reader) => {
    const address = typeof target === "string" ? readServiceAddress(reader, target) : { ...target, ips: [] };
    const ips = (address?.name === undefined ? address?.ips : reader.resolve(address.name)) ?? [];
    // Other members treat a new IP as a move, so stay with the current one for as long as it is offered.
    const ip = ips.find((candidate) => candidate === last?.ip) ?? ips[0];
    if (address && ip !== undefined) last = { host: address.name ?? ip, ip, port: address.port };
    return last;
  });
  return { address: watch.value, problems: watch.problems, stop: watch.stop };
}

function readServiceAddress(reader: Reader, name: string) {
  const service = reader.object("Service", name, serviceOf);
  // Gossip uses a single IP, so its node must be ready.
  const nodes = plan.usesNodePort(service) ? reader.nodes()?.filter(({ ready }) => ready) : undefined;
  return plan.serviceAddress(service, nodes);
}
