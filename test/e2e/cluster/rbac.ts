/** Compares the permissions of the charts' service accounts with the API servers' audit logs. */
import { readdirSync } from "node:fs";
import { join } from "node:path";
import {
  type Access,
  AGENT_ACCESS,
  CHECK_ACCESS,
  CLEAN_UP_ACCESS,
  CONTROLLER_ACCESS,
  MEMBER_ACCESS,
  WEBHOOK_ACCESS,
} from "../../../src/api/index.ts";
import type { Folder } from "../../../src/lab/state-folder.ts";
import { type AuditEvent, readAudit, refusedCalls, unusedGrants } from "../../integration/kube/real/audit.ts";

const NAMESPACE = "kube-system";
const PREFIX = "system:serviceaccount:";

/**
 * Permissions by service account. test/repo/checks/charts.test.ts checks that the charts grant exactly these.
 * `kgctl clustermesh join` creates the last account.
 */
const GRANTED: Readonly<Record<string, readonly Access[]>> = {
  "kube-system:kilomesh": AGENT_ACCESS,
  "kube-system:kilomesh-test": [{ name: "kilomesh-test", namespace: NAMESPACE, rules: CHECK_ACCESS }],
  "kube-system:kilomesh-clean-up": [
    { name: "kilomesh-clean-up", namespace: NAMESPACE, rules: CLEAN_UP_ACCESS },
  ],
  "kube-system:kilomesh-webhook": WEBHOOK_ACCESS,
  "kilo-system:clustermesh": CONTROLLER_ACCESS,
  "kube-system:clustermesh-clusters": MEMBER_ACCESS,
};

const LOG = "audit.log";

/** API server flags that audit the requests of these accounts. */
export function auditFlags(state: Folder): readonly string[] {
  const users = Object.keys(GRANTED).map((account) => `${PREFIX}${account}`);
  const policy = {
    apiVersion: "audit.k8s.io/v1",
    kind: "Policy",
    omitStages: ["RequestReceived"],
    rules: [{ level: "Metadata", users }, { level: "None" }],
  };
  const file = state.write("audit-policy.json", JSON.stringify(policy));
  return [`--audit-policy-file=${file}`, `--audit-log-path=${join(state.path, LOG)}`];
}

/** Reads all audit logs below the folders. */
export function readAudits(folders: readonly string[]): readonly AuditEvent[] {
  const files = folders.flatMap((folder) =>
    readdirSync(folder, { recursive: true, encoding: "utf8" }).map((name) => join(folder, name)),
  );
  return files.filter((file) => file.endsWith(`/${LOG}`)).flatMap(readAudit);
}

/** Lists the denied requests as `ACCOUNT: REQUEST`. */
export function deniedRequests(events: readonly AuditEvent[]): readonly string[] {
  return Object.keys(GRANTED).flatMap((account) =>
    refusedCalls(eventsOf(account, events)).map((call) => `${account}: ${call}`),
  );
}

/** Lists the permissions that no request used, as `ACCOUNT: VERB RESOURCE`. */
export function unusedPermissions(events: readonly AuditEvent[]): readonly string[] {
  return Object.entries(GRANTED).flatMap(([account, access]) =>
    unusedGrants(access, eventsOf(account, events)).map((grant) => `${account}: ${grant}`),
  );
}

function eventsOf(account: string, events: readonly AuditEvent[]): AuditEvent[] {
  return events.filter(({ user }) => user.username === `${PREFIX}${account}`);
}
