import assert from "node:assert/strict";
import { describe, test } from "node:test";
import { containsAddress } from "../../ip/index.ts";
import type { DeviceChange } from "../../wireguard/index.ts";
import { diffHost, withoutRemovals } from "../changes/diff.ts";
import { readAcceptance } from "../facts/acceptance.ts";
import {
  address,
  type InputSketch,
  K3,
  KP,
  key,
  laptopPeer,
  NOW,
  peer,
  planInput,
  prefix,
  twoLocations,
} from "../fixtures.test-kit.ts";
import { CLUSTERMESH_LABELS } from "../names.ts";
import type { PeerAccessSpec, PeerObject } from "../objects.ts";
import { replan } from "../paths/replan.ts";
import { type Plan, planHost } from "../plan/plan.ts";
import { finish } from "../steps.ts";
import { allowingEntries } from "../trace/forwarding.ts";

const limited = (access: PeerAccessSpec) =>
  laptopPeer({ allowedIPs: [], access: { allowedIPs: ["10.5.0.1/32"], ...access } });

const ofCluster = (source: string, spec: PeerObject["spec"]): PeerObject => ({
  metadata: {
    name: "remote",
    labels: { [CLUSTERMESH_LABELS.mesh]: "all", [CLUSTERMESH_LABELS.source]: source },
  },
  spec: { publicKey: key(90), ...spec },
});

const plan = (peers: readonly PeerObject[], sketch: InputSketch = {}) =>
  planHost(planInput("a1", { peers, ...sketch }));

/** The destinations that the firewall lets a source reach on some port. */
function reached({ state }: Plan, source: string, destinations: readonly string[]): string[] {
  return destinations.filter(
    (to) =>
      allowingEntries(state.firewall, { source: address(source), destination: address(to) })?.length !== 0,
  );
}

const reasons = ({ problems }: Plan) => problems.map(({ reason }) => reason);
const hasPeer = ({ state }: Plan) => state.mesh?.device.peers.some(({ publicKey }) => publicKey === KP);

const [POD, NODE, LAN, WEB] = ["10.244.2.5", "10.0.1.2", "10.0.1.50", "198.51.100.80"] as const;
const PLACES = [POD, NODE, LAN, WEB];
const MESH_ONLY = { options: { peerAccess: "mesh" } } as const;

describe("metadata addresses", () => {
  const METADATA = [
    ...["169.254.169.254", "169.254.170.2", "100.100.100.200", "168.63.129.16", "192.0.0.192"],
    ...["fd00:ec2::254", "fd00:ec2::23", "fd20:ce::254", "fe80::a9fe:a9fe"],
  ];

  test("are closed to a Peer without a list, and to one whose list merely contains them", () => {
    assert.deepEqual(reached(plan([laptopPeer()]), "10.5.0.1", [...METADATA, WEB]), [WEB]);
    const wide = plan([limited({ allow: ["0.0.0.0/0", "::/0", "internet"] })]);
    assert.deepEqual(reached(wide, "10.5.0.1", [...METADATA, WEB]), [WEB]);
  });

  test("are open where an administrator names them, or where a pod has one", () => {
    assert.deepEqual(reached(plan([limited({ allow: ["169.254.170.2"] })]), "10.5.0.1", METADATA), [
      "169.254.170.2",
    ]);
    const annotations = { "allowed-location-ips": "168.63.129.16/32,192.0.0.0/16" };
    const nodes = twoLocations({ a1: { annotations }, a2: { podCIDR: "100.100.100.0/24" } });
    assert.deepEqual(reached(plan([laptopPeer()], { nodes }), "10.5.0.1", METADATA), [
      "100.100.100.200",
      "168.63.129.16",
    ]);
  });
});

describe("a Peer", () => {
  test("without a list follows the cluster's default, also if it expires", () => {
    for (const laptop of [laptopPeer(), limited({ expires: "2100-01-01T00:00:00Z" })]) {
      assert.deepEqual(reached(plan([laptop]), "10.5.0.1", PLACES), PLACES);
      assert.deepEqual(reached(plan([laptop], MESH_ONLY), "10.5.0.1", PLACES), [POD, NODE]);
    }
  });

  test("does not reach the gateway's LAN through another location's wide range", () => {
    const nodes = twoLocations({ b1: { annotations: { "allowed-location-ips": "10.0.0.0/16" } } });
    const own = { connected: [prefix("10.0.1.0/24")] };
    const planned = plan([laptopPeer()], { ...MESH_ONLY, nodes, own });
    assert.deepEqual(reached(planned, "10.5.0.1", [NODE, LAN, "10.0.9.9"]), [NODE, "10.0.9.9"]);
  });

  test("reaches all of its gateway's own allowed-location-ips, but no other Peer inside them", () => {
    const nodes = twoLocations({ a1: { annotations: { "allowed-location-ips": "10.0.0.0/23" } } });
    const other = peer("other", { publicKey: key(81), allowedIPs: ["10.0.0.9/32"] });
    const planned = plan([laptopPeer(), other], {
      ...MESH_ONLY,
      nodes,
      own: { connected: [prefix("10.0.1.0/24")] },
    });
    assert.deepEqual(reached(planned, "10.5.0.1", [LAN, "10.0.0.8", "10.0.0.9"]), [LAN, "10.0.0.8"]);
  });

  test("reaches nothing if anything in spec.access is invalid", () => {
    for (const laptop of [
      limited({ allow: ["mesh", "10.0.0.7:443"] }),
      limited({ expires: "tomorrow" }),
      laptopPeer({ access: { allow: ["mesh"] } }),
    ]) {
      const planned = plan([laptop]);
      assert.deepEqual(reached(planned, "10.5.0.1", PLACES), []);
      assert.deepEqual(reasons(planned), ["access-list-invalid"]);
    }
  });

  test("with an empty list reaches nothing, which is no problem", () => {
    const planned = plan([limited({ allow: [] })]);
    assert.deepEqual([reached(planned, "10.5.0.1", PLACES), reasons(planned)], [[], []]);
  });

  test("leaves the device when it expires, also if nothing else has changed, and its address stays blocked", () => {
    const peers = [limited({ expires: new Date((NOW + 10) * 1000).toISOString() })];
    const before = finish(replan(planInput("a1", { peers, now: NOW + 9 }), undefined, String));
    const input = { ...before.basis?.input, ...planInput("a1", { peers, now: NOW + 10 }) };
    const after = finish(replan(input, before, String)).plan;
    assert.deepEqual([hasPeer(before.plan), hasPeer(after), reasons(after)], [true, false, ["peer-expired"]]);
    assert.ok(
      after.state.routes.some(
        ({ kind, destination }) =>
          kind === "unreachable" && containsAddress(destination, address("10.5.0.1")),
      ),
    );
  });

  test("with a wide range is limited under every source that WireGuard accepts from it, and limits nobody else", () => {
    const site = limited({ allowedIPs: ["10.0.0.0/8"], allow: [] });
    const other = peer("other", { publicKey: key(81), allowedIPs: ["10.5.0.2/32"] });
    const planned = plan([site, other]);
    const isLimited = (source: string) => reached(planned, source, [WEB]).length === 0;
    // a2's pods have no peer on a1's device, so the site could send as them.
    assert.deepEqual(["10.9.9.9", "10.244.1.5", "10.4.9.9"].map(isLimited), [true, true, true]);
    assert.deepEqual([POD, "10.5.0.2"].map(isLimited), [false, false]);
  });
});

describe("a joined cluster's list", () => {
  const accepting = (data: Record<string, string>) => ({ accepts: readAcceptance(data).acceptance });
  const LIMITED = accepting({ b: "10.12.0.0/16", "_allow.b": `${POD}:443/tcp` });
  const allowedIPs = ["10.12.1.0/24"];

  test("applies by source range, whatever labels the Peer has", () => {
    const wider = accepting({ b: "10.12.0.0/16", "_allow.b": POD, c: "10.0.0.0/8" });
    for (const planned of [
      plan([ofCluster("b", { allowedIPs })], LIMITED),
      plan([peer("plain", { publicKey: key(90), allowedIPs })], LIMITED),
      plan([ofCluster("c", { allowedIPs })], wider),
    ])
      assert.deepEqual(reached(planned, "10.12.1.5", PLACES), [POD]);
  });

  test("cannot be widened by spec.access, and neither can the default", () => {
    const spec = { allowedIPs: [], access: { allowedIPs, allow: ["0.0.0.0/0"] } };
    const unlabelled = plan([peer("plain", { publicKey: key(90), ...spec })], LIMITED);
    assert.deepEqual(
      [reached(unlabelled, "10.12.1.5", PLACES), reasons(unlabelled)],
      [[], ["access-list-invalid"]],
    );
    const labelled = plan([ofCluster("b", spec)], MESH_ONLY);
    assert.ok(labelled.state.mesh?.device.peers.every(({ publicKey }) => publicKey !== key(90)));
    assert.ok(reasons(labelled).includes("access-list-invalid"));
  });

  test("denies if it is invalid, or if another cluster's list applies too", () => {
    for (const data of [
      { b: "10.12.0.0/16", "_allow.b": "mesh, everything" },
      { b: "10.12.0.0/16", "_allow.b": "mesh", c: "10.0.0.0/8", "_allow.c": "mesh" },
    ]) {
      const planned = plan([ofCluster("b", { allowedIPs })], accepting(data));
      assert.deepEqual(
        [reached(planned, "10.12.1.5", PLACES), reasons(planned)],
        [[], ["access-list-invalid"]],
      );
    }
  });
});

describe("the order of changes", () => {
  const stateOf = (...peers: PeerObject[]) => plan(peers).state;
  const diff = (to: PeerObject[], from: PeerObject[]) =>
    diffHost(stateOf(...to), stateOf(...from), { now: NOW });
  const summary = (change: DeviceChange | undefined) =>
    change?.peers.map(
      (each) => `${each.kind} ${"allowedIPs" in each ? each.allowedIPs?.map(({ text }) => text) : ""}`,
    );
  const LISTED = limited({ allow: [POD] });

  test("a new limited Peer gets its address only if the firewall has its list", () => {
    const { access, device } = diff([LISTED], []);
    assert.deepEqual(
      [access?.first, summary(device), summary(access?.ifFirewallFails)],
      [undefined, ["add 10.5.0.1/32"], ["add "]],
    );
  });

  test("a deleted Peer loses its address before its list goes", () => {
    const { access, device } = diff([], [LISTED]);
    assert.deepEqual([summary(access?.first), summary(device)], [["update "], ["remove "]]);
  });

  test("a list changes without touching the device, unless the firewall fails", () => {
    const other = peer("other", {
      publicKey: key(81),
      allowedIPs: [],
      access: { allowedIPs: ["10.5.0.2/32"], allow: [WEB] },
    });
    const { access, device } = diff([LISTED, other], [laptopPeer(), other]);
    assert.deepEqual([access?.first, device], [undefined, undefined]);
    assert.deepEqual(
      access?.ifFirewallFails?.peers.map(({ publicKey }) => publicKey),
      [KP],
    );
  });

  test("nothing is reordered while the lists stay the same", () => {
    assert.equal(
      diff([LISTED, peer("other", { publicKey: key(81), allowedIPs: ["10.5.0.2/32"] })], [LISTED]).access,
      undefined,
    );
  });

  const site = (spec: PeerObject["spec"]) => peer("site", { publicKey: key(81), ...spec });
  const keysOf = (change: DeviceChange | undefined) => change?.peers.map(({ publicKey }) => publicKey);

  test("a wide limited Peer cannot use a nested Peer's address while that one comes or goes", () => {
    const wide = site({ allowedIPs: [], access: { allowedIPs: ["10.5.0.0/16"], allow: [] } });
    for (const { access, device } of [
      diff([wide, laptopPeer()], [wide]),
      diff([wide], [wide, laptopPeer()]),
    ]) {
      const ofSite = (change: DeviceChange | undefined) =>
        summary({ peers: change?.peers.filter(({ publicKey }) => publicKey === key(81)) ?? [] });
      assert.deepEqual([access?.first, access?.ifFirewallFails, device].map(ofSite), [
        ["update "],
        [],
        ["update 10.5.0.0/16"],
      ]);
    }
  });

  test("a wide Peer without limits is not disturbed by a limited one inside it", () => {
    const wide = site({ allowedIPs: ["10.5.0.0/16"] });
    for (const { access, device } of [diff([wide, LISTED], [wide]), diff([wide], [wide, LISTED])])
      for (const change of [access?.first, access?.ifFirewallFails, device])
        assert.ok(!keysOf(change)?.includes(key(81)));
  });

  test("a host that is excluded from the mesh keeps its tunnels, but not a Peer whose list has changed", () => {
    const changesFor = (peers: PeerObject[], actual = stateOf(...peers)) => {
      const excluded = plan(peers, { nodes: twoLocations({ a1: { podCIDR: undefined } }) });
      assert.equal(excluded.ready, false);
      return keysOf(withoutRemovals(diffHost(excluded.state, actual, { now: NOW }), actual).device);
    };
    assert.equal(changesFor([LISTED]), undefined);
    assert.deepEqual(changesFor([limited({ allow: [] })], stateOf(LISTED)), [KP]);
    assert.deepEqual(changesFor([], stateOf(LISTED)), [KP]);
    const wide = site({ allowedIPs: [], access: { allowedIPs: ["10.0.0.0/8"], allow: [] } });
    assert.ok(!changesFor([wide])?.includes(K3));
  });
});
