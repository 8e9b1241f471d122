import { type Benchmark, count, repeat, seconds, using } from "../harness.ts";
import { addNode, changeEndpoint, loseAnchor, rebuildCluster, removeCluster } from "./changes.ts";
import { JoinedMesh } from "./joined-mesh.ts";
import { takeOver } from "./lease.ts";
import { lostDuring, otherCredentials, withoutApiServer } from "./outages.ts";

const OUTAGE_SECONDS = Number(process.env.AWAY_SECONDS ?? 300);
const ROUNDS = 3;

export const joined: Benchmark = {
  name: "joined",
  title: "Joined clusters",
  method:
    "Three clusters in the lab, with real agents and the controller. Three streams of 100 pings a second run inside the affected cluster, out of it, and between the other two. The anchor is the node whose Peer carries a cluster's Service range. `AWAY_SECONDS` sets the length of the API server outage.",
  run: () =>
    using(JoinedMesh.start(), async (mesh) => {
      let oldRequests = 0;
      const lostInRotation = await lostDuring(mesh, async () => {
        oldRequests = await otherCredentials(mesh);
      });
      const lostInOutage = await lostDuring(mesh, () => withoutApiServer(mesh, OUTAGE_SECONDS));
      const takeovers = await takeOver(mesh, ROUNDS);
      const endpoint = await changeEndpoint(mesh);
      const publicNode = await repeat(ROUNDS, () => addNode(mesh, "three", "three-3"));
      const natNode = await repeat(ROUNDS, () => addNode(mesh, "two", "two-2"));
      const anchors = await repeat(ROUNDS, () => loseAnchor(mesh));
      return {
        figures: [
          count(`One API server unreachable for ${OUTAGE_SECONDS} s: pings lost`, lostInOutage),
          count("Credential replaced, deleted and recreated: pings lost", lostInRotation),
          count("Credential replaced: later requests with the old one", oldRequests),
          seconds("Public node added: until all clusters reach its pod", publicNode, 2),
          seconds("Node behind NAT added: until all clusters reach its pod", natNode, 8),
          count("Endpoint change: Peers written in each cluster", endpoint.written, 1),
          count("Endpoint change: unrelated WireGuard peers disturbed", endpoint.othersTouched),
          seconds(
            "Anchor's Node deleted: until Services respond again",
            anchors.map((anchor) => anchor.seconds),
            5,
          ),
          count(
            "Anchor's Node deleted: Peers that carry the Service range",
            Math.max(...anchors.map(({ carriers }) => carriers)),
            1,
          ),
          count("Cluster rebuilt under the same name: old Peers left", await rebuildCluster(mesh)),
          count("Cluster removed: leftovers on other clusters' hosts", await removeCluster(mesh)),
          seconds("Controller stopped: until a standby holds the Lease", takeovers.stopped, 3),
          seconds("Controller killed: until a standby holds the Lease", takeovers.killed, 18),
        ],
      };
    }),
};
