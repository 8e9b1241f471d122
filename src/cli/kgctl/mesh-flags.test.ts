import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { NoPeerCrdError, readMesh } from "../../inspection/index.ts";
import { type KubeClient, StatusError } from "../../kube/index.ts";
import { lastSeenOf } from "../../mesh/index.ts";
import { parseFlags } from "../framework/flags.ts";
import { MESH_FLAGS, meshSelection } from "./mesh-flags.ts";

const NOW = 1_800_000_000;

function node(name: string, annotations: Record<string, string | number>, storedAt?: number) {
  const entries = Object.entries({ "last-seen": NOW, ...annotations });
  const fieldsV1 = { "f:metadata": { "f:annotations": { "f:kilo.squat.ai/last-seen": {} } } };
  return {
    metadata: {
      name,
      annotations: Object.fromEntries(entries.map(([key, value]) => [`kilo.squat.ai/${key}`, String(value)])),
      managedFields:
        storedAt === undefined ? [] : [{ time: new Date(storedAt * 1000).toISOString(), fieldsV1 }],
    },
  };
}

function daemonSet(...args: string[]) {
  return { metadata: { name: "mesh" }, spec: { template: { spec: { containers: [{ args }] } } } };
}

/** Lists by plural, where a number is an HTTP error. Nothing can be read by name. */
function read(lists: Record<string, readonly object[] | number>, ...args: string[]) {
  const client = {
    serverTime: () => NOW * 1000,
    get: () => Promise.reject(new StatusError(404, "NotFound", "cannot get")),
    async list({ plural }: { plural: string }) {
      const items = lists[plural] ?? [];
      if (typeof items === "number") throw new StatusError(items, "Denied", `cannot list ${plural}`);
      return { items };
    },
  };
  return readMesh(client as unknown as KubeClient, meshSelection(parseFlags(MESH_FLAGS, args).values));
}

describe("readMesh", () => {
  const nodes = [
    node("a", { granularity: "location", "wireguard-ip": "10.9.0.1/24" }),
    node("b", { granularity: "full", "wireguard-ip": "10.8.0.2/16" }),
    node("c", { granularity: "full", "wireguard-ip": "10.8.0.3/16" }),
    node("no-agent", { "last-seen": "" }),
    ...["d", "e"].map((name) => node(name, { granularity: "location", "last-seen": NOW - 600 })),
  ];

  it("takes the subnet and granularity that most live nodes announce, in any order", async () => {
    for (const listed of [nodes, nodes.toReversed()]) {
      const { options } = (await read({ nodes: listed })).input;
      assert.deepEqual([options.subnet.text, options.granularity], ["10.8.0.0/16", "full"]);
    }
  });

  it("prefers flags to the cluster", async () => {
    const { options } = (await read({ nodes }, "--subnet=10.7.0.0/16", "--mesh-granularity=cross")).input;
    assert.deepEqual([options.subnet.text, options.granularity], ["10.7.0.0/16", "cross"]);
  });

  it("reads the other settings from the only labelled DaemonSet, and skips what it cannot parse", async () => {
    const args = [
      "--future=1",
      "--topology-label",
      "zone",
      "--mtu=$(MTU)",
      "--local=false",
      "--service-cidr=10.96.0.0/12",
    ];
    const { options, own } = (await read({ nodes, daemonsets: [daemonSet(...args)] })).input;
    assert.deepEqual(
      [options.topologyLabel, options.local, options.serviceCIDRs[0]?.text, own.mtu],
      ["zone", false, "10.96.0.0/12", 1420],
    );
  });

  it("uses the defaults if the DaemonSet is ambiguous or forbidden", async () => {
    for (const daemonsets of [[daemonSet("--port=1"), daemonSet("--port=2")], 403]) {
      const snapshot = await read({ nodes, daemonsets });
      assert.deepEqual([snapshot.daemonSet, snapshot.settings.options.port], [undefined, 51820]);
    }
  });

  it("fails if the DaemonSet that the user names does not exist", async () => {
    await assert.rejects(read({ nodes }, "--daemonset=typo"), /no DaemonSet kube-system\/typo/);
  });

  it("dates a check-in by the API server's clock, except where Kilo's rules apply", async () => {
    const { input } = await read({
      nodes: [
        node("healthy", {}, NOW),
        node("slow clock", { "last-seen": NOW - 3600 }, NOW - 5),
        node("dead with a fast clock", { "last-seen": NOW + 3600 }, NOW - 100),
      ],
    });
    const alive = (timing: "receipt" | "timestamp") =>
      input.nodes.map((each) =>
        input.liveness?.isAlive({ name: each.metadata.name, lastSeen: lastSeenOf(each) }, timing),
      );
    assert.deepEqual(alive("receipt"), [true, true, false]);
    assert.deepEqual(alive("timestamp"), [true, false, false]);
  });

  it("names a missing Peer CRD", async () => {
    await assert.rejects(read({ nodes, peers: 404 }), NoPeerCrdError);
  });
});
