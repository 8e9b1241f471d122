/** What agents report about their own access to a real API server. */
import assert from "node:assert/strict";
import { readFile } from "node:fs/promises";
import { after, before, describe, test } from "node:test";
import { DEMO_KG_FLAGS, type Lab } from "../../../src/lab/index.ts";
import {
  doctor,
  headlines,
  restartedWith,
  untilFinding,
  untilHealthy,
  whileBroken,
} from "../kgctl/doctor-support.ts";
import { startMesh } from "../kgctl/support.ts";
import { twoLocations } from "../mesh/lab/two-locations.ts";

const ACCOUNTS = "/api/v1/namespaces/kube-system/serviceaccounts";
const BINDINGS = "/apis/rbac.authorization.k8s.io/v1/clusterrolebindings";
const DAY = 86_400;

describe("kgctl doctor with kube-apiserver", () => {
  let lab: Lab;
  before(async () => {
    ({ lab } = await startMesh(twoLocations("doctor-access"), DEMO_KG_FLAGS, { api: "real" }));
    await untilHealthy(lab);
  });
  after(() => lab?.stop());

  /** Creates a service account, and returns a kubeconfig with its token and the agents' server. */
  async function account(name: string, seconds: number, role?: string) {
    const { api, url } = lab.controlPlane;
    await api.expect("POST", ACCOUNTS, { metadata: { name } });
    const subjects = [{ kind: "ServiceAccount", name, namespace: "kube-system" }];
    if (role !== undefined)
      await api.expect("POST", BINDINGS, {
        metadata: { name },
        roleRef: { kind: "ClusterRole", name: role },
        subjects,
      });
    const { status } = Object(
      await api.expect("POST", `${ACCOUNTS}/${name}/token`, { spec: { expirationSeconds: seconds } }),
    );
    const config = {
      "current-context": "c",
      contexts: [{ name: "c", context: { cluster: "c", user: "u" } }],
      clusters: [
        {
          name: "c",
          cluster: { server: url, "certificate-authority-data": Buffer.from(api.ca).toString("base64") },
        },
      ],
      users: [{ name: "u", user: { token: status.token } }],
    };
    return [`--kubeconfig=${lab.state.write(`${name}.conf`, JSON.stringify(config))}`];
  }

  test("reports an agent's denied requests, and not the unreadiness that follows", async () =>
    whileBroken(lab, restartedWith(lab, "north-1", await account("denied", 365 * DAY)), async () => {
      assert.match(
        (await untilFinding(lab, "error agent-permission-missing north-1")).cause,
        /(list|watch) nodes/,
      );
    }));

  test("warns about an agent's token that nothing renews", async () =>
    whileBroken(lab, restartedWith(lab, "north-1", await account("expiring", 2 * DAY, "cluster-admin")), () =>
      untilFinding(lab, "warning credential-expiring north-1"),
    ));

  test("reports an agent whose token was revoked", async () =>
    whileBroken(
      lab,
      restartedWith(lab, "south-1", await account("revoked", 365 * DAY, "cluster-admin")),
      async () => {
        await untilHealthy(lab);
        await lab.controlPlane.api.expect("DELETE", `${ACCOUNTS}/revoked`);
        assert.match((await untilFinding(lab, "warning agent-api-error south-1", 60_000)).fix, /^Renew/);
      },
    ));

  test("does not pass for a user who may not forward ports", async () => {
    const rules = [
      { apiGroups: ["*"], resources: ["*"], verbs: ["list"] },
      { apiGroups: ["apps"], resources: ["daemonsets"], verbs: ["get"] },
    ];
    const { api } = lab.controlPlane;
    await api.expect("POST", "/apis/rbac.authorization.k8s.io/v1/clusterroles", {
      metadata: { name: "lister" },
      rules,
    });
    await account("lister", DAY, "lister");
    const { status } = Object(await api.expect("POST", `${ACCOUNTS}/lister/token`, { spec: {} }));
    const admin = JSON.parse(await readFile(lab.controlPlane.kubeconfig, "utf8"));
    const config = { ...admin, users: [{ name: admin.users[0].name, user: { token: status.token } }] };
    const outcome = await doctor(lab, `--kubeconfig=${lab.state.write("user.conf", JSON.stringify(config))}`);
    assert.deepEqual(headlines(outcome), ["warning user-permission-missing current"]);
    assert.match(outcome.findings[0]?.cause ?? "", /pods\/portforward/);
    assert.deepEqual(
      [outcome.status, outcome.unchecked.map(({ nodes }) => nodes)],
      [3, [["north-1", "south-1"]]],
    );
  });
});
