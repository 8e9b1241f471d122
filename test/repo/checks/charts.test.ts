/**
 * Compares the charts' CRD, permissions and version with the code. test/repo/charts checks deploy/ itself.
 */
import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { describe, it } from "node:test";
import { dump, load, loadAll } from "js-yaml";
import {
  type Access,
  type AccessRule,
  AGENT_ACCESS,
  CHECK_ACCESS,
  CLEAN_UP_ACCESS,
  CONTROLLER_ACCESS,
  PEER_CRD,
  WEBHOOK_ACCESS,
} from "../../../src/api/index.ts";
import { serviceExportCRD, serviceImportCRD } from "../../../src/clustermesh/index.ts";
import type { KubeObject } from "../../../src/kube/index.ts";
import { EVENTS_LEASE, OWN_ANNOTATIONS } from "../../../src/mesh/index.ts";
import { filesBelow, read } from "./sources.ts";

interface Role {
  readonly kind: string;
  readonly metadata: { readonly name: string; readonly namespace?: string };
  readonly rules: readonly AccessRule[];
}

interface Policy {
  readonly kind: string;
  readonly spec: { readonly variables?: readonly { readonly name: string; readonly expression: string }[] };
}

const UPDATE = "UPDATE_GOLDEN=1 node scripts/test.mjs unit test/repo/checks -- charts";

describe("the charts", () => {
  it(`charts/kilomesh/files/peers.yaml matches the code (${UPDATE})`, () => {
    const file = "charts/kilomesh/files/peers.yaml";
    const text = `# Generated from src/api/crds.ts.\n${dump(PEER_CRD, { lineWidth: -1, noRefs: true })}`;
    if (process.env.UPDATE_GOLDEN !== undefined) writeFileSync(file, text);
    assert.equal(read(file), text);
  });

  it("install no CRD that Helm, Argo CD or Flux would delete, and with it all its objects", () => {
    const files = ["deploy", "docs", "test/golden/charts"].flatMap((folder) => filesBelow(folder, [".yaml"]));
    const inFiles = files.map(read).filter((text) => text.includes("kind: CustomResourceDefinition"));
    const objects = inFiles.flatMap((text) => loadAll(text)) as (KubeObject | null)[];
    const definitions = objects.flatMap((each) => (each?.kind === "CustomResourceDefinition" ? each : []));
    assert.ok(definitions.length > 10, "the scan is broken");
    for (const { metadata } of [...definitions, serviceExportCRD(), serviceImportCRD()]) {
      const { annotations = {}, name } = metadata;
      assert.equal(annotations["helm.sh/resource-policy"], "keep", name);
      assert.equal(annotations["argocd.argoproj.io/sync-options"], "Prune=false,Delete=false", name);
      assert.equal(annotations["kustomize.toolkit.fluxcd.io/prune"], "disabled", name);
    }
  });

  it("give the agent exactly the permissions in src/api/permissions.ts", () => {
    assert.deepEqual(accessIn("deploy/kubeadm.yaml"), sorted(AGENT_ACCESS));
  });

  it("allow the agent to write only its own annotations", () => {
    const policies = loadAll(read("deploy/kubeadm.yaml")) as Policy[];
    const lists = policies
      .flatMap(({ kind, spec }) => (kind === "ValidatingAdmissionPolicy" ? (spec.variables ?? []) : []))
      .filter(({ name }) => name === "own");
    assert.deepEqual(
      lists.map(({ expression }) => JSON.parse(expression)),
      [OWN_ANNOTATIONS, OWN_ANNOTATIONS],
      "for the agent, and for the kubelet",
    );
  });

  it("allow the agent to create only the Lease for Events", () => {
    assert.ok(read("deploy/kubeadm.yaml").includes(`object.metadata.name == "${EVENTS_LEASE}"`));
  });

  it("give the test and clean-up accounts exactly their permissions", () => {
    const rendered = new Map(
      accessIn("test/golden/charts/kilomesh.yaml").map(({ name, rules }) => [name, rules]),
    );
    assert.deepEqual(rendered.get("kilomesh-test"), CHECK_ACCESS);
    assert.deepEqual(rendered.get("kilomesh-clean-up"), CLEAN_UP_ACCESS);
  });

  it("give the ClusterMesh controller exactly its permissions", () => {
    assert.deepEqual(accessIn("deploy/clustermesh.yaml"), sorted(CONTROLLER_ACCESS));
  });

  it("give the webhook exactly its permissions", () => {
    assert.deepEqual(accessIn("deploy/webhook.yaml"), sorted(WEBHOOK_ACCESS));
  });

  it("have the version of the program", () => {
    const { version } = JSON.parse(read("package.json"));
    const charts = filesBelow("charts", ["Chart.yaml"]);
    assert.ok(charts.length > 0, "no charts found");
    for (const chart of charts) {
      const { appVersion } = load(read(chart)) as { appVersion: string };
      assert.equal(appVersion, version, chart);
    }
  });
});

function accessIn(file: string): Access[] {
  const roles = (loadAll(read(file)) as Role[]).filter(
    ({ kind }) => kind === "Role" || kind === "ClusterRole",
  );
  return sorted(
    roles.map(({ metadata: { name, namespace }, rules }) => ({
      name,
      ...(namespace === undefined ? {} : { namespace }),
      rules,
    })),
  );
}

function sorted(access: readonly Access[]): Access[] {
  const key = ({ name, namespace = "" }: Access) => `${namespace}/${name}`;
  return [...access].sort((a, b) => (key(a) < key(b) ? -1 : 1));
}
