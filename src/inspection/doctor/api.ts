/** Collects evidence from the Kubernetes API alone: permissions, credentials and ClusterMesh statuses. */
import { AGENT_ACCESS } from "../../api/index.ts";
import { CLUSTER_MESHES } from "../../clustermesh/index.ts";
import {
  CONFIG_MAPS,
  credentialLifetime,
  type DaemonSetObject,
  fieldsOf,
  isForbidden,
  isNotFound,
  itemsOf,
  type KubeClient,
  KubeError,
  type KubeObject,
  type RawObject,
  type Resource,
  WEBHOOK_CONFIGURATIONS,
} from "../../kube/index.ts";
import { ACCEPT_CONFIG_MAP } from "../../mesh/index.ts";
import type {
  Check,
  Credential,
  FailedRequest,
  MemberCluster,
  Permission,
} from "../../status/doctor/index.ts";
import { commandLineOf, podSpecOf } from "../installation.ts";

const SUBJECT_ACCESS_REVIEWS: Resource = {
  group: "authorization.k8s.io",
  version: "v1",
  plural: "subjectaccessreviews",
  kind: "SubjectAccessReview",
  namespaced: false,
};

/** Each method yields nothing if its request fails, and `failures` then says why. */
export class ApiEvidence {
  readonly failures: FailedRequest[] = [];
  readonly #client: KubeClient;

  constructor(client: KubeClient) {
    this.#client = client;
  }

  /** Reviews every permission of `AGENT_ACCESS` for the DaemonSet's service account. */
  deniedToAgents(daemonSet: DaemonSetObject | undefined, acceptNamespace: string): Promise<Permission[]> {
    const account = serviceAccountOf(daemonSet);
    if (account === undefined) return Promise.resolve([]);
    const { namespace, name } = account;
    const subject = {
      user: `system:serviceaccount:${namespace}:${name}`,
      groups: ["system:serviceaccounts", `system:serviceaccounts:${namespace}`, "system:authenticated"],
    };
    const review = async (resourceAttributes: ResourceAttributes): Promise<Permission[]> => {
      const request = { metadata: { name: "" }, spec: { ...subject, resourceAttributes } };
      const { status } = await this.#client.create<RawObject>(SUBJECT_ACCESS_REVIEWS, request);
      if (fieldsOf(status).allowed === true) return [];
      const { verb, resource, subresource, namespace: scope } = resourceAttributes;
      const path = subresource === undefined ? resource : `${resource}/${subresource}`;
      return [{ serviceAccount: `${namespace}/${name}`, verb, resource: path, namespace: scope }];
    };
    return this.#read(
      "permissions",
      "the agents' service account",
      "create",
      SUBJECT_ACCESS_REVIEWS,
      async () => (await Promise.all(agentPermissions(acceptNamespace).map(review))).flat(),
    );
  }

  /**
   * The webhook's CA is issued with its certificate and expires with it. Reading the public `caBundle` avoids
   * the Secret, which has the private key too.
   */
  webhookCredentials(): Promise<Credential[]> {
    return this.#read(
      "credentials",
      "the webhook's certificate",
      "list",
      WEBHOOK_CONFIGURATIONS,
      async () => {
        const { items } = await this.#client.list(WEBHOOK_CONFIGURATIONS);
        return items.flatMap((configuration) => {
          const lifetimes = itemsOf(fieldsOf(configuration).webhooks)
            .filter((webhook) => String(fieldsOf(webhook).name).endsWith(`.${CLUSTER_MESHES.group}`))
            .map((webhook) => String(fieldsOf(fieldsOf(webhook).clientConfig).caBundle ?? ""))
            .flatMap((bundle) =>
              Buffer.from(bundle, "base64")
                .toString()
                .split(/(?=-----BEGIN )/),
            )
            .flatMap((certificate) => lifetimeOf({ certificate }));
          // The previous CA stays in the bundle until it expires.
          const [newest] = lifetimes.sort((a, b) => b.expiresAt - a.expiresAt);
          return newest === undefined
            ? []
            : [{ holder: "webhook", name: configuration.metadata.name, ...newest }];
        });
      },
    );
  }

  memberClusters(): Promise<MemberCluster[]> {
    return this.#read("credentials", "the members of ClusterMeshes", "list", CLUSTER_MESHES, async () => {
      const { items } = await this.#client.list(CLUSTER_MESHES);
      return items.flatMap(({ metadata, status }) =>
        (status?.clusters ?? []).map(({ name, problems = [], conditions = [] }) => ({
          clusterMesh: `${metadata.namespace}/${metadata.name}`,
          name,
          problems,
          notReady: conditions.find(({ type, status }) => type === "Ready" && status === "False"),
          servicesNotReady: conditions.find(
            ({ type, status }) => type === "ServicesReady" && status === "False",
          ),
        })),
      );
    });
  }

  /** Undefined if it is unreadable, or if Cilium runs in another namespace. The agents check the essentials. */
  async ciliumConfig(): Promise<Readonly<Record<string, unknown>> | undefined> {
    try {
      const config = await this.#client.get(CONFIG_MAPS, "cilium-config", { namespace: "kube-system" });
      return fieldsOf(fieldsOf(config).data);
    } catch (error) {
      if (error instanceof KubeError) return undefined;
      throw error;
    }
  }

  /** A server that does not have the resource has nothing to check. */
  async #read<T>(
    check: Check,
    subject: string,
    verb: string,
    { plural, group }: Resource<KubeObject>,
    request: () => Promise<T[]>,
  ): Promise<T[]> {
    try {
      return await request();
    } catch (error) {
      if (!(error instanceof KubeError)) throw error;
      const missingPermission = `${verb} ${plural}.${group}`;
      if (isForbidden(error))
        this.failures.push({
          check,
          subject,
          message: `you may not ${missingPermission}`,
          missingPermission,
        });
      else if (!isNotFound(error)) this.failures.push({ check, subject, message: error.message });
      return [];
    }
  }
}

/** The user's certificate and token, unless something renews them. */
export function userCredentials({ config }: KubeClient): Credential[] {
  if (config.isSelfRenewing) return [];
  const { certificate, token } = config.credentials();
  return [...lifetimeOf({ certificate }), ...lifetimeOf({ token })].map((lifetime) => ({
    holder: "user",
    name: config.source,
    ...lifetime,
  }));
}

/** Empty if the credential is absent, does not expire, or is renewed by the kubelet. */
function lifetimeOf(credential: { certificate?: string | undefined; token?: string | undefined }) {
  const { issuedAt, expiresAt, isBoundToPod } = credentialLifetime({ credentials: () => credential });
  if (expiresAt === undefined || isBoundToPod) return [];
  return [{ issuedAt: issuedAt && issuedAt * 1_000, expiresAt: expiresAt * 1_000 }];
}

/** Undefined if the agents have a kubeconfig, which may hold any identity. Their own reports cover that case. */
function serviceAccountOf(daemonSet: DaemonSetObject | undefined) {
  const pod = podSpecOf(daemonSet);
  const hasKubeconfig = commandLineOf(daemonSet).some((word) => /^--?kubeconfig\b/.test(word));
  if (itemsOf(pod.containers).length === 0 || hasKubeconfig) return undefined;
  return {
    namespace: daemonSet?.metadata.namespace ?? "",
    name: String(pod.serviceAccountName ?? "default"),
  };
}

interface ResourceAttributes {
  readonly verb: string;
  readonly group: string | undefined;
  readonly resource: string;
  readonly subresource: string | undefined;
  readonly namespace: string | undefined;
  readonly name: string | undefined;
}

function agentPermissions(acceptNamespace: string): ResourceAttributes[] {
  return AGENT_ACCESS.flatMap((access) =>
    access.rules.flatMap(({ apiGroups: [group], resources, resourceNames: [name] = [], verbs }) => {
      const namespace = name === ACCEPT_CONFIG_MAP ? acceptNamespace : access.namespace;
      return resources.flatMap((path) => {
        const [resource = path, subresource] = path.split("/");
        return verbs.map((verb) => ({ verb, group, resource, subresource, namespace, name }));
      });
    }),
  );
}
