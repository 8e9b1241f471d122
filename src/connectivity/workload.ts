/** Creates, watches and deletes the test's objects in one cluster. */
import { SERVICE_EXPORTS, SERVICE_IMPORTS, SERVICES } from "../clustermesh/index.ts";
import { podSpecOf } from "../inspection/index.ts";
import {
  type DaemonSetObject,
  fieldsOf,
  isForbidden,
  isNotFound,
  itemsOf,
  type KubeClient,
  KubeError,
  NAMESPACES,
  PODS,
  type RawObject,
  type Resource,
} from "../kube/index.ts";
import { systemClock as clock, errorMessage, InputError, sleep } from "../runtime/index.ts";
import type { TestPod } from "./checks.ts";
import { ECHO_PORT } from "./pod/index.ts";

export interface WorkloadOptions {
  readonly client: KubeClient;
  readonly daemonSet: DaemonSetObject | undefined;
  /** @default that of the agents */
  readonly image: string | undefined;
  readonly namespace: string;
  readonly createsNamespace: boolean;
  readonly signal: AbortSignal;
}

const LABELS = { "app.kubernetes.io/name": "kilomesh-connectivity-test" };
const POD_LABEL = "kilomesh.io/test-pod";

/** The pods end by themselves if kgctl is killed before it can delete them. */
const LIFETIME_SECONDS = 900;

const POLL_MS = 300;

/** A new namespace accepts pods once the controller manager has created its service account. */
const SERVICE_ACCOUNT_MS = 30_000;

const PORTS = (["TCP", "UDP"] as const).map((protocol) => ({
  name: protocol.toLowerCase(),
  protocol,
  port: ECHO_PORT,
}));

export class Workload {
  readonly #options: WorkloadOptions;
  readonly #image: string;
  /** Noted before the request, which may succeed although its response is lost. */
  readonly #created: { readonly resource: Resource; readonly name: string }[] = [];

  /** @throws InputError if the image is unknown */
  constructor(options: WorkloadOptions) {
    const image = options.image ?? this.#agentContainer(options).image;
    if (typeof image !== "string")
      throw new InputError("cannot find the agents' DaemonSet for its image; set --daemonset or --image");
    this.#options = options;
    this.#image = image;
  }

  async createNamespace(): Promise<void> {
    const { namespace, createsNamespace } = this.#options;
    if (createsNamespace) await this.#create(NAMESPACES, namespace, {});
  }

  /** Creates a pod, and a Service for that pod alone. */
  async createPod(name: string, nodeName: string): Promise<Pick<TestPod, "clusterIPs" | "nodePorts">> {
    const deadline = clock.elapsed() + SERVICE_ACCOUNT_MS;
    for (; ; await sleep(clock, POLL_MS, this.#options.signal)) {
      try {
        await this.#create(PODS as Resource, name, { spec: this.#podSpec(nodeName) });
        break;
      } catch (error) {
        if (!/service ?account.*not found/i.test(errorMessage(error)) || clock.elapsed() > deadline)
          throw error;
      }
    }
    const spec = { selector: { [POD_LABEL]: name }, ports: PORTS, ipFamilyPolicy: "PreferDualStack" };
    const service = await this.#create(SERVICES, name, { spec: { ...spec, type: "NodePort" } }).catch(
      (error) =>
        // Quotas and admission policies often forbid NodePorts.
        isForbidden(error) ? this.#create(SERVICES, name, { spec }) : Promise.reject(error),
    );
    const { clusterIPs, ports } = fieldsOf(service.spec);
    const [tcp, udp] = itemsOf(ports).map((port) => Number(fieldsOf(port).nodePort));
    return { clusterIPs: itemsOf(clusterIPs).map(String), nodePorts: tcp && udp ? { tcp, udp } : undefined };
  }

  /** Resolves to the pod's addresses when it is ready, and otherwise to the reason why it is not. */
  async waitForPod(name: string, deadline: number): Promise<string[] | string> {
    const { client, namespace, signal } = this.#options;
    for (; ; await sleep(clock, POLL_MS, signal)) {
      const status = fieldsOf((await client.get(PODS, name, { namespace, signal })).status);
      const container = fieldsOf(itemsOf(status.containerStatuses)[0]);
      const addresses = itemsOf(status.podIPs).map((each) => String(fieldsOf(each).ip));
      if (container.ready === true && addresses.length > 0) return addresses;
      const { waiting, terminated } = fieldsOf(container.state);
      if (fieldsOf(terminated).exitCode === 2)
        return `the image ${this.#image} is too old for this test, which needs version 0.2.0; upgrade the agents, or set --image`;
      if (status.phase === "Failed" || clock.elapsed() > deadline) {
        const { reason = status.reason ?? status.phase, message = status.message } = fieldsOf(
          waiting ?? terminated,
        );
        return `the pod did not become ready: ${[reason, message].filter(Boolean).join(": ")}`;
      }
    }
  }

  /** Resolves to the reason if this cluster cannot export Services. */
  async exportService(name: string): Promise<string | undefined> {
    try {
      await this.#create(SERVICE_EXPORTS, name, {});
      return undefined;
    } catch (error) {
      if (isNotFound(error)) return "the cluster was not joined with --services";
      throw error;
    }
  }

  /** Resolves to the ClusterSetIPs, which are missing if the time is up. */
  async waitForImport(name: string, deadline: number): Promise<string[]> {
    const { client, namespace, signal } = this.#options;
    for (; ; await sleep(clock, POLL_MS, signal)) {
      const found = await client
        .get(SERVICE_IMPORTS, name, { namespace, signal })
        .catch((error) => (isNotFound(error) ? undefined : Promise.reject(error)));
      const addresses = itemsOf(fieldsOf(found?.spec).ips).map(String);
      if (addresses.length > 0 || clock.elapsed() > deadline) return addresses;
    }
  }

  /** Resolves to a message for each object that is left. It ignores the signal. */
  async remove(): Promise<string[]> {
    const { client, namespace } = this.#options;
    const left: string[] = [];
    for (const { resource, name } of this.#created.splice(0).reverse()) {
      await client.delete(resource, name, { namespace }).catch((error: unknown) => {
        if (!(error instanceof KubeError)) throw error;
        if (!isNotFound(error)) left.push(error.message);
      });
    }
    return left;
  }

  /** The request is not aborted, so that `remove` cannot overtake it. */
  async #create(resource: Resource, name: string, fields: object): Promise<RawObject> {
    const { client, namespace, signal } = this.#options;
    signal.throwIfAborted();
    const entry = { resource, name };
    this.#created.push(entry);
    const metadata = { name, labels: { ...LABELS, [POD_LABEL]: name } };
    return client.create(resource, { metadata, ...fields }, { namespace }).catch((error: unknown) => {
      if (isForbidden(error)) this.#created.splice(this.#created.indexOf(entry), 1);
      throw error;
    });
  }

  #agentContainer({ daemonSet }: WorkloadOptions) {
    return fieldsOf(itemsOf(podSpecOf(daemonSet).containers)[0]);
  }

  /** It meets the Pod Security Standard `restricted`. */
  #podSpec(nodeName: string) {
    const { daemonSet, namespace } = this.#options;
    const isAgentsNamespace = namespace === daemonSet?.metadata.namespace;
    const container = {
      name: "test",
      image: this.#image,
      // The agent's image is on every node, which a new namespace could not pull without its Secret.
      imagePullPolicy:
        this.#agentContainer(this.#options).imagePullPolicy === "Never" ? "Never" : "IfNotPresent",
      args: ["test-pod"],
      readinessProbe: { tcpSocket: { port: ECHO_PORT }, periodSeconds: 1 },
      resources: { requests: { cpu: "0", memory: "0" }, limits: { memory: "256Mi" } },
      securityContext: {
        allowPrivilegeEscalation: false,
        readOnlyRootFilesystem: true,
        capabilities: { drop: ["ALL"] },
      },
    };
    return {
      nodeName,
      restartPolicy: "Never",
      activeDeadlineSeconds: LIFETIME_SECONDS,
      // Otherwise the pod of a dead node, and its namespace, would stay until the kubelet is back.
      terminationGracePeriodSeconds: 0,
      automountServiceAccountToken: false,
      enableServiceLinks: false,
      tolerations: [{ operator: "Exists" }],
      imagePullSecrets: isAgentsNamespace ? podSpecOf(daemonSet).imagePullSecrets : undefined,
      securityContext: { runAsNonRoot: true, runAsUser: 65534, seccompProfile: { type: "RuntimeDefault" } },
      containers: [container],
    };
  }
}
