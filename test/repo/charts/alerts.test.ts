/** Tests the charts' alert rules with promtool. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { describe, it } from "node:test";
import { load } from "js-yaml";
import { assertMetricsExist } from "./metrics.ts";

const FILES = ["kilomesh", "clustermesh", "meshmesh"].map((chart) =>
  resolve(`charts/${chart}/files/alerts.yaml`),
);

interface Case {
  readonly alert: string;
  /** Values by series in promtool's notation, one per minute: `0x9` is ten zeros. */
  readonly series: Readonly<Record<string, string>>;
  /** The minute at which the rule is evaluated. */
  readonly at: number;
  /** The expected alert. Omit it if none should fire. */
  readonly fires?: { readonly labels: Readonly<Record<string, string>>; readonly summary: string };
}

const NODE = { severity: "warning", node: "a" };

const MEMBER = { severity: "warning", mesh: "m", cluster: "a" };

const SERVICE_CASES: readonly Case[] = [
  {
    alert: "ClusterMeshServicesNotReady",
    series: {
      'kilomesh_clustermesh_services_ready{mesh="m",cluster="a"}': "0x20",
      'kilomesh_clustermesh_services_ready{mesh="m",cluster="b"}': "1x9 0x10",
    },
    at: 16,
    fires: { labels: MEMBER, summary: "Multi-cluster Services are not synchronized with cluster a." },
  },
  // A mesh without Services has no such series.
  { alert: "ClusterMeshServicesNotReady", series: { kilomesh_clustermesh_leading: "1x20" }, at: 16 },
  {
    alert: "ClusterMeshEndpointsExpired",
    series: {
      'kilomesh_clustermesh_service_endpoints_expired{mesh="m",cluster="a"}': "0x4 1",
      'kilomesh_clustermesh_service_endpoints_expired{mesh="m",cluster="b"}': "1x4 0",
    },
    at: 5,
    fires: {
      labels: MEMBER,
      summary: "Cluster a is unreachable, and the other clusters no longer use its endpoints.",
    },
  },
  {
    alert: "ClusterMeshEndpointsLeftOut",
    series: {
      'kilomesh_clustermesh_service_endpoints_left_out{mesh="m",cluster="a"}': "3x20",
      'kilomesh_clustermesh_service_endpoints_left_out{mesh="m",cluster="b"}': "0x20",
    },
    at: 16,
    fires: {
      labels: MEMBER,
      summary: "Cluster a leaves out 3 endpoints, because their addresses are not allowed or not accepted.",
    },
  },
  {
    alert: "ClusterMeshExportsFaulty",
    series: {
      'kilomesh_clustermesh_service_exports{mesh="m",cluster="a",state="conflict"}': "2x70",
      'kilomesh_clustermesh_service_exports{mesh="m",cluster="a",state="invalid"}': "0x40 1x30",
      'kilomesh_clustermesh_service_exports{mesh="m",cluster="a",state="ready"}': "9x70",
    },
    at: 61,
    fires: {
      labels: { ...MEMBER, severity: "info", state: "conflict" },
      summary: "Cluster a has 2 ServiceExports in the state conflict.",
    },
  },
];

const MESHMESH_CASES: readonly Case[] = [
  {
    alert: "MeshmeshDown",
    series: { 'up{job="other"}': "1x20" },
    at: 16,
    fires: {
      labels: { severity: "warning" },
      summary: "kg meshmesh is not running, so Cilium does not learn of changes in other clusters.",
    },
  },
  { alert: "MeshmeshDown", series: { kilomesh_meshmesh_gossip_health_score: "0x20" }, at: 16 },
  {
    alert: "MeshmeshClusterUnreachable",
    series: {
      'kilomesh_meshmesh_cluster_reachable{cluster="b"}': "0x40",
      'kilomesh_meshmesh_cluster_reachable{cluster="c"}': "0x20 1x20",
    },
    at: 31,
    fires: { labels: { severity: "warning", cluster: "b" }, summary: "Cluster b does not answer gossip." },
  },
  {
    alert: "MeshmeshLinkDown",
    series: {
      'kilomesh_meshmesh_link_up{cluster="b"}': "0x20",
      'kilomesh_meshmesh_link_up{cluster="c"}': "1x20",
    },
    at: 11,
    fires: {
      labels: { severity: "warning", cluster: "b" },
      summary: "The clustermesh-apiserver of b cannot be read with the written configuration.",
    },
  },
  {
    alert: "MeshmeshProblem",
    series: {
      'kilomesh_meshmesh_problems{code="duplicate-id",severity="error"}': "1x20",
      'kilomesh_meshmesh_problems{code="version-skew",severity="warning"}': "1x20",
    },
    at: 16,
    fires: {
      labels: { severity: "warning", code: "duplicate-id" },
      summary: "kg meshmesh reports the error duplicate-id.",
    },
  },
  {
    alert: "MeshmeshCertificateExpires",
    series: {
      'kilomesh_meshmesh_certificate_expiry_timestamp_seconds{certificate="issued",cluster="b"}': "500000x70",
      'kilomesh_meshmesh_certificate_expiry_timestamp_seconds{certificate="ca"}': "9999999x70",
    },
    at: 70,
    fires: {
      labels: { severity: "warning", certificate: "issued", cluster: "b" },
      summary: "A ClusterMesh certificate (issued) expires within 7 days.",
    },
  },
];

const CASES: readonly Case[] = [
  {
    alert: "KilomeshPeersSilent",
    series: { 'kilomesh_silent_peers{node="a"}': "0x2 2x9", 'kilomesh_silent_peers{node="b"}': "0x3 1 0x9" },
    at: 9,
    fires: { labels: NODE, summary: "a has 2 WireGuard peers that do not respond." },
  },
  {
    alert: "KilomeshPathBroken",
    series: {
      'kilomesh_broken_paths{node="a",kind="tunnel"}': "0x2 2x9",
      'kilomesh_broken_paths{node="b",kind="next-hop"}': "0x4 1 0x9",
    },
    at: 6,
    fires: { labels: { ...NODE, kind: "tunnel" }, summary: "a has 2 broken tunnel paths." },
  },
  {
    alert: "KilomeshGatewayFailed",
    series: {
      'kilomesh_failovers_total{node="a",reason="leader-failed"}': "0x4 1x9",
      'kilomesh_failovers_total{node="b",reason="cordoned"}': "0x4 1x9",
    },
    at: 6,
    fires: {
      labels: { severity: "info", node: "a", reason: "leader-failed" },
      summary: "a replaced a leader that stopped forwarding.",
    },
  },
  {
    alert: "KilomeshFailoverBlocked",
    series: {
      'kilomesh_failover_problems{node="a",reason="failover-probes-blocked"}': "1x20",
      'kilomesh_failover_problems{node="b",reason="failover-probes-blocked"}': "1x4 0x15",
    },
    at: 11,
    fires: {
      labels: { ...NODE, reason: "failover-probes-blocked" },
      summary: "Gateway failover does not work on a: failover-probes-blocked.",
    },
  },
  {
    alert: "KilomeshHostNotAsWanted",
    series: {
      'kilo_errors_total{node="a",event="apply"}': "0+2x30",
      'kilo_errors_total{node="b",event="apply"}': "0x5 1x30",
      'kilo_errors_total{node="c",event="checkin"}': "0+2x30",
    },
    at: 20,
    fires: { labels: NODE, summary: "The agent on a repeatedly fails to configure its host." },
  },
  {
    alert: "KilomeshForwardingDropped",
    series: { 'kilomesh_foreign_forward_drops{node="a"}': "1x9" },
    at: 6,
    fires: {
      labels: { severity: "critical", node: "a" },
      summary: "A firewall rule on a that Kilomesh does not manage drops mesh traffic.",
    },
  },
  {
    alert: "KilomeshAgentsDisagree",
    series: { 'kilo_nodes{node="a"}': "3x20", 'kilo_nodes{node="b"}': "3 2x20" },
    at: 12,
    fires: {
      labels: { severity: "warning" },
      summary: "Agents disagree on the number of nodes in the mesh.",
    },
  },
  {
    alert: "KilomeshAgentsDisagree",
    series: { 'kilo_nodes{node="a"}': "3x9 4x20", 'kilo_nodes{node="b"}': "3x10 4x20" },
    at: 25,
  },
  {
    // Two healthy clusters of different sizes, scraped by one Prometheus.
    alert: "KilomeshAgentsDisagree",
    series: { 'kilo_nodes{cluster="x",node="a"}': "3x20", 'kilo_nodes{cluster="y",node="a"}': "5x20" },
    at: 12,
  },
  {
    alert: "KilomeshObjectsFaulty",
    series: {
      'kilomesh_problems{node="a",reason="node-stale"}': "2x20",
      'kilomesh_problems{node="b",reason="node-stale"}': "2x20",
    },
    at: 16,
    fires: {
      labels: { severity: "info", reason: "node-stale" },
      summary: "2 Nodes or Peers are excluded or only partly applied: node-stale.",
    },
  },
  {
    alert: "KilomeshWebhookCertificateEnds",
    // One of two replicas has a certificate that expires in 20 days and two hours.
    series: {
      'kilomesh_webhook_certificate_expiry_timestamp_seconds{pod="1"}': "1735200x70",
      'kilomesh_webhook_certificate_expiry_timestamp_seconds{pod="2"}': "9999999x70",
    },
    at: 70,
    fires: {
      labels: { severity: "warning" },
      summary: "The webhook certificate is missing or expires within 25 days.",
    },
  },
  {
    alert: "ClusterMeshNobodyWrites",
    series: {
      'kilomesh_clustermesh_leading{pod="1"}': "1 0x9",
      'kilomesh_clustermesh_leading{pod="2"}': "0x9",
    },
    at: 7,
    fires: {
      labels: { severity: "warning" },
      summary: "No controller replica holds the Lease, so changes in the clusters are not synchronized.",
    },
  },
  {
    // No replica runs, so the metric is absent.
    alert: "ClusterMeshNobodyWrites",
    series: { 'up{job="other"}': "1x9" },
    at: 7,
    fires: {
      labels: { severity: "warning" },
      summary: "No controller replica holds the Lease, so changes in the clusters are not synchronized.",
    },
  },
  {
    alert: "ClusterMeshClusterUnreachable",
    series: {
      'kilomesh_clustermesh_cluster_reachable{cluster="b",pod="1"}': "0x20",
      'kilomesh_clustermesh_cluster_reachable{cluster="c",pod="1"}': "1x20",
    },
    at: 16,
    fires: {
      labels: { severity: "warning", cluster: "b" },
      summary: "The hub cannot reach cluster b; its existing Peers are unchanged.",
    },
  },
  {
    alert: "ClusterMeshCredentialEnds",
    series: {
      'kilomesh_clustermesh_credential_ends_soon{cluster="b"}': "1x70",
      'kilomesh_clustermesh_credential_ends_soon{cluster="c"}': "0x70",
    },
    at: 60,
    fires: {
      labels: { severity: "warning", cluster: "b" },
      summary: "The credential for cluster b expires soon and was not renewed.",
    },
  },
  {
    alert: "ClusterMeshBehind",
    series: { 'kilomesh_clustermesh_behind_seconds{mesh="m",source="a",target="b"}': "0+60x20" },
    at: 16,
    fires: {
      labels: { severity: "warning", mesh: "m", source: "a", target: "b" },
      summary: "Peers of a in b have been out of sync for 16m 0s.",
    },
  },
  ...SERVICE_CASES,
  ...MESHMESH_CASES,
];

describe("the charts' alerts", () => {
  it("fire exactly in the expected cases", () => {
    const file = join(tmpdir(), `kilomesh-alerts-${process.pid}.json`);
    writeFileSync(
      file,
      JSON.stringify({ rule_files: FILES, evaluation_interval: "1m", tests: CASES.map(toPromtoolTest) }),
    );
    try {
      const promtool = execFileSync("sh", ["scripts/promtool.sh"], { encoding: "utf8" }).trim();
      execFileSync(promtool, ["test", "rules", file], { stdio: "pipe" });
    } finally {
      rmSync(file);
    }
  });

  it("each have a test case and a runbook, and query only existing metrics", () => {
    const alerts = FILES.flatMap(alertsIn);
    const firing = CASES.filter(({ fires }) => fires !== undefined).map(({ alert }) => alert);
    assert.deepEqual(
      alerts.map(({ alert }) => alert),
      [...new Set(firing)],
    );
    const page = readFileSync("docs/operate/alerts.md", "utf8");
    for (const { alert, expr, annotations } of alerts) {
      assert.ok(page.includes(`\n## ${alert}\n`), alert);
      assert.equal(annotations.runbook, `docs/operate/alerts.md#${alert.toLowerCase()}`);
      assertMetricsExist(expr);
    }
  });
});

interface Alert {
  readonly alert: string;
  readonly expr: string;
  readonly annotations: Readonly<Record<string, string>>;
}

function alertsIn(file: string): Alert[] {
  const { groups } = load(readFileSync(file, "utf8")) as { groups: { rules: Alert[] }[] };
  return groups.flatMap(({ rules }) => rules);
}

function toPromtoolTest({ alert, series, at, fires }: Case): object {
  const annotations = { summary: fires?.summary, runbook: `docs/operate/alerts.md#${alert.toLowerCase()}` };
  return {
    interval: "1m",
    input_series: Object.entries(series).map(([name, values]) => ({ series: name, values })),
    alert_rule_test: [
      {
        eval_time: `${at}m`,
        alertname: alert,
        exp_alerts: fires === undefined ? [] : [{ exp_labels: fires.labels, exp_annotations: annotations }],
      },
    ],
  };
}
