import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { type ClearPacket, exceptionFor, type PlayedFault } from "./exceptions.ts";
import { NODES } from "./round.ts";

const host = "north-1";
const sender = NODES.find(({ name }) => name === host) ?? assert.fail();
const FROM_NEIGHBOUR = { source: "10.244.12.2" };

/** The times, of those given, at which a packet from the sender's pod to a remote pod is excused. */
function excused(faults: PlayedFault[], times: number[], changes: Partial<ClearPacket> = {}): number[] {
  const packet = { sender, source: "10.244.11.2", destination: "10.244.21.2", isTraffic: true, ...changes };
  return times.filter((time) => exceptionFor({ ...packet, time }, { faults, grace: 5 }) !== undefined);
}

describe("the exceptions of a round of faults", () => {
  const reboot: PlayedFault = { fault: { fault: "late-agent", host }, began: 10, booted: 11, ended: 40 };
  const flush: PlayedFault = { fault: { fault: "flush-firewall", host }, began: 10, ended: 10 };
  const deletion: PlayedFault = { fault: { fault: "delete-routes", host }, began: 12, ended: 12 };

  it("cover a rebooted host's own packets until its agent starts", () => {
    assert.deepEqual(excused([reboot], [9, 12, 39, 41]), [12, 39]);
    assert.deepEqual(excused([{ ...reboot, fault: { fault: "late-agent", host: "north-2" } }], [12]), []);
  });

  it("cover what it forwards only until its neighbours have had time to notice", () => {
    assert.deepEqual(excused([reboot], [15, 17], FROM_NEIGHBOUR), [15]);
    const pause: PlayedFault = { fault: { fault: "pause", host: "north-2" }, began: 13, ended: 20 };
    assert.deepEqual(excused([reboot, pause], [24, 26], FROM_NEIGHBOUR), [24]);
    const restart: PlayedFault = { ...pause, fault: { fault: "kill", host: "north-2" } };
    assert.deepEqual(excused([reboot, restart], [39, 41], FROM_NEIGHBOUR), [39]);
  });

  it("do not cover the loss of one mechanism", () => {
    assert.deepEqual([excused([flush], [12]), excused([deletion], [13])], [[], []]);
  });

  it("cover the loss of both until the agent has had time to restore one", () => {
    assert.deepEqual(excused([flush, deletion], [11, 13, 16]), [13]);
    const kill: PlayedFault = { fault: { fault: "kill", host }, began: 5, ended: 30 };
    assert.deepEqual(excused([kill, flush, deletion], [34, 36]), [34]);
  });

  it("cover a deleted Node's internal IP, but not its pods", () => {
    const faults: PlayedFault[] = [
      { fault: { fault: "delete-node", host: "south-1" }, began: 10, ended: 20 },
    ];
    assert.deepEqual(excused(faults, [9, 15], { destination: "10.2.0.11" }), [15]);
    assert.deepEqual(excused(faults, [15]), []);
  });
});
