/** Checks of the access to the Kubernetes API: the CRD, permissions and credentials. */
import {
  type Evidence,
  liveStatuses,
  type MemberCluster,
  type MeshEvidence,
  type UnreadableMesh,
} from "./evidence.ts";
import { type Finding, type FindingObject, groupBy, listOf, nodeObjects } from "./findings.ts";

const USER: FindingObject = { kind: "User", name: "current" };

const RENEW = {
  user: "Get a new kubeconfig from the cluster's administrator. With kubeadm, run `kubeadm certs renew admin.conf`.",
  agent: "Renew the credential in the agent's `--kubeconfig`, or let the agent use its service account.",
  webhook:
    "The webhook renews its certificate by itself, so read its log with `kubectl logs`. If you provide the certificate, replace it and the `caBundle`.",
  member: "Run `kgctl clustermesh join` for this cluster again, and check that the controller is running.",
} as const;

/** @param isExpired whether the user's credential is already reported as expired */
export function unreadableMeshFindings({ failure, message }: UnreadableMesh, isExpired: boolean): Finding[] {
  const error = { severity: "error", cause: message } as const;
  switch (failure) {
    case "crd-missing":
      return [
        {
          code: "crd-missing",
          severity: "error",
          objects: [{ kind: "CustomResourceDefinition", name: "peers.kilo.squat.ai" }],
          cause: "the Peer CRD is not installed, and agents wait for it when they start",
          fix: "Install or upgrade the chart with `crds.install=true`. If this is the wrong cluster, set `--context`.",
        },
      ];
    case "forbidden": {
      const fix = "Ask the cluster's administrator for the permission to list nodes and peers.kilo.squat.ai.";
      return [{ ...error, code: "user-permission-missing", objects: [USER], fix }];
    }
    default: {
      if (failure === "unauthorized" && isExpired) return [];
      const objects = [{ kind: "APIServer", name: "kube-apiserver" } as const];
      const fix = "Check `--kubeconfig` and `--context`, and that `kubectl get nodes` works with them.";
      return [{ ...error, code: "api-unreachable", objects, fix }];
    }
  }
}

/** The permissions that the user lacks for some of the checks. */
export function userPermissionFindings(
  { failedRequests }: Evidence,
  agents: MeshEvidence["agents"],
): Finding[] {
  const toAgents = [...agents.values()].flatMap(({ status }) =>
    !status.ok && status.reason === "forbidden" ? [status.message] : [],
  );
  const permissions = failedRequests.flatMap(({ missingPermission }) => missingPermission ?? []);
  const denied = permissions.length === 0 ? [] : [`you may not ${listOf(permissions, permissions.length)}`];
  const causes = [...new Set(toAgents), ...denied];
  if (causes.length === 0) return [];
  const fix = "Ask the cluster's administrator for these permissions, so that all checks can run.";
  return [
    { code: "user-permission-missing", severity: "warning", objects: [USER], cause: causes.join("; "), fix },
  ];
}

/** The others serve Events, Peer conditions and ClusterMesh's list of accepted networks. */
export function isEssential({ resource }: { readonly resource: string }): boolean {
  return resource === "nodes" || resource === "peers";
}

/** Combines the SubjectAccessReviews with the denials that agents got, which also covers admission policies. */
export function agentPermissionFindings(
  { deniedToAgents }: Evidence,
  agents: MeshEvidence["agents"],
): Finding[] {
  const text = ({ verb, resource }: { verb: string; resource: string }) => `${verb} ${resource}`;
  const reviewed = new Set(deniedToAgents.map(text));
  const reported = liveStatuses(agents)
    .flatMap(([node, { api }]) => api.denials.map((denial) => ({ ...denial, node })))
    .filter((denial) => !reviewed.has(text(denial)));
  const finding = (denied: readonly { verb: string; resource: string }[]) =>
    ({
      code: "agent-permission-missing",
      severity: denied.some(isEssential) ? "error" : "warning",
      fix: "Restore the chart's Roles, ClusterRole and bindings with `helm upgrade`, or grant these permissions to the agents.",
      details: { permissions: [...new Set(denied.map(text))].sort() },
    }) as const;
  const ofAccounts = groupBy(deniedToAgents, ({ serviceAccount }) => serviceAccount).map(
    (denied): Finding => {
      const rules = groupBy(denied, ({ resource, namespace }) => `${resource} ${namespace}`).map((group) => {
        const [{ resource, namespace }] = group;
        return `${listOf(group.map(({ verb }) => verb))} ${resource}${namespace === undefined ? "" : ` in ${namespace}`}`;
      });
      const objects = [{ kind: "ServiceAccount", name: denied[0].serviceAccount } as const];
      return { ...finding(denied), objects, cause: `the agents may not ${rules.join("; ")}` };
    },
  );
  const [first] = reported;
  if (first === undefined) return ofAccounts;
  const cause = `the API server refuses to let the agent ${listOf(reported.map(text), reported.length)}: ${first.message}`;
  return [
    ...ofAccounts,
    { ...finding(reported), objects: nodeObjects(...reported.map(({ node }) => node)), cause },
  ];
}

const DAY_MS = 86_400_000;

/** Leaves time for a renewal by hand. */
const WARNING_MS = 30 * DAY_MS;

/** @param now the API server's time, which decides whether a credential is valid */
export function credentialFindings(
  { credentials, members }: Evidence,
  agents: MeshEvidence["agents"],
  now: number,
): Finding[] {
  const own = credentials.flatMap(({ holder, name, ...lifetime }) =>
    holder === "user"
      ? expiry(USER, `your credential in ${name}`, RENEW.user, lifetime, now)
      : expiry(
          { kind: "ValidatingWebhookConfiguration", name },
          "the webhook's certificate",
          RENEW.webhook,
          lifetime,
          now,
        ),
  );
  const ofAgents = liveStatuses(agents).flatMap(([name, { api }]) => {
    const { credentialExpiresAt: expiresAt, credentialRenews } = api;
    if (expiresAt === undefined || (credentialRenews && expiresAt > now)) return [];
    return expiry({ kind: "Node", name }, "the agent's credential", RENEW.agent, { expiresAt }, now);
  });
  return [...own, ...ofAgents, ...members.flatMap(memberFindings)];
}

/** Renewal is usually due before the last quarter of a lifetime, so a shorter one warns later. */
function expiry(
  object: FindingObject,
  subject: string,
  fix: string,
  { issuedAt = Number.NEGATIVE_INFINITY, expiresAt }: { issuedAt?: number | undefined; expiresAt: number },
  now: number,
): Finding[] {
  const left = expiresAt - now;
  const date = new Date(expiresAt);
  if (Number.isNaN(date.getTime()) || left >= Math.min(WARNING_MS, (expiresAt - issuedAt) / 4)) return [];
  const time = date.toISOString().replace(/\.\d+Z$/, "Z");
  const finding = { objects: [object], fix, details: { expiresAt: time } };
  if (left <= 0)
    return [
      { ...finding, code: "credential-expired", severity: "error", cause: `${subject} expired at ${time}` },
    ];
  return [
    { ...finding, code: "credential-expiring", severity: "warning", cause: `${subject} expires at ${time}` },
  ];
}

/** These pass by themselves, or follow from another cluster's condition. */
const HARMLESS_REASONS = ["NoOtherCluster", "NotCheckedYet", "RemovingPeers", "WritingPeers"];

function memberFindings({ clusterMesh, name, problems, notReady }: MemberCluster): Finding[] {
  const about = (message: string) =>
    ({
      objects: [{ kind: "ClusterMesh", name: clusterMesh }],
      cause: `cluster ${name}: ${message}`,
      details: { cluster: name },
    }) as const;
  const findings = problems
    .filter(({ reason }) => reason === "CredentialEnds")
    .map(
      ({ message }): Finding => ({
        ...about(message),
        code: "credential-expiring",
        severity: "warning",
        fix: RENEW.member,
      }),
    );
  if (notReady === undefined || HARMLESS_REASONS.includes(notReady.reason)) return findings;
  const error = { ...about(notReady.message), severity: "error" } as const;
  if (notReady.reason === "CredentialExpired")
    return [{ ...error, code: "credential-expired", fix: RENEW.member }];
  const fix = `Run \`kgctl clustermesh status\`, which shows each pair of clusters, and look up the reason ${notReady.reason} in the ClusterMesh manual.`;
  return [...findings, { ...error, code: "clustermesh-not-ready", fix }];
}
