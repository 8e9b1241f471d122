/** Every gateway fault, between public nodes, behind NAT, and without the API server. */
import { after, before, describe, test } from "node:test";
import {
  assertFailover,
  assertImmediateFailover,
  FailoverMesh,
  GATEWAY_FAULTS,
  NO_FAILBACK,
} from "../failover/support.ts";

// A node behind NAT has a single link. The dead machine comes last, because it stays dead.
const {
  "dead machine": deadMachine,
  "cut uplink": cutUplink,
  "inbound black hole": dropFrom,
  ...others
} = GATEWAY_FAULTS;

const SETTINGS = [
  { name: "public nodes", nat: [], isApiDown: false },
  { name: "behind NAT", nat: ["a"], isApiDown: false },
  { name: "API server down", nat: [], isApiDown: true },
];

for (const { name, nat, isApiDown } of SETTINGS) {
  describe(`a standby takes over: ${name}`, () => {
    let mesh: FailoverMesh;
    before(async () => {
      mesh = await FailoverMesh.start({ sizes: { a: 4, b: 2 }, nat, flags: [NO_FAILBACK] });
      await mesh.dropInvalidPackets();
      await mesh.settle();
      if (isApiDown) await mesh.fault({ fault: "api-away" });
    });
    after(() => mesh?.stop());

    for (const [title, fault] of Object.entries({
      ...others,
      ...(nat.length === 0 && { "cut uplink": cutUplink }),
    })) {
      test(title, async () => {
        const heal = await assertFailover(mesh, fault);
        await heal();
      });
    }

    test("inbound black hole", async () => {
      // If b's standby still reached the leader, it would have as much reason to take over as a's.
      await mesh.settle();
      const healStandby = await mesh.fault(dropFrom((await mesh.leader("a")) ?? "", "b2"));
      const heal = await assertImmediateFailover(mesh, dropFrom);
      await Promise.all([heal(), healStandby()]);
    });

    test("dead machine", async () => {
      await assertFailover(mesh, deadMachine);
    });
  });
}
