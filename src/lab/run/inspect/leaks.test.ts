import assert from "node:assert/strict";
import { it } from "node:test";
import { planOf } from "../../scenario/file/index.ts";
import { findLeaks } from "./leaks.ts";

const plan = planOf({
  name: "two sites",
  places: [
    {
      name: "a",
      lan: "10.1.0.0/24",
      hosts: [
        { name: "a1", public: "203.0.113.11", podCIDR: "10.244.1.0/24" },
        { name: "a2", public: "203.0.113.12", podCIDR: "10.244.2.0/24" },
      ],
    },
    {
      name: "b",
      lan: "10.2.0.0/24",
      hosts: [{ name: "b1", public: "203.0.113.21", podCIDR: "10.244.3.0/24" }],
    },
  ],
});

const reply = (from: string, to: string) => `09:00:00.0 a2 In IP ${from} > ${to}: ICMP echo reply, length 64`;

it("allows a reply to a neighbour's path check only with a reboot, and no reply to or from a pod", () => {
  const check = reply("10.1.0.12", "10.244.1.1");
  const others = [
    reply("10.1.0.12", "10.244.1.2"),
    reply("10.244.2.2", "10.244.1.1"),
    reply("10.1.0.12", "10.244.3.1"),
  ];
  assert.deepEqual(findLeaks([check], plan), [check]);
  assert.deepEqual(
    findLeaks([check, ...others], { ...plan, faults: [{ fault: "reboot", host: "a2" }] }),
    others,
  );
});

it("allows the agents' probes only if its own site has a reboot, and nothing else to a tunnel address", () => {
  const echo = (from: string, to: string, length = 8) =>
    `09:00:00.0 a1 In IP ${from} > ${to}: ICMP echo request, id 7, seq 1, length ${length}`;
  const syn = (port: number) =>
    `09:00:00.0 a1 In IP 10.244.2.1.43233 > 10.4.0.2.${port}: Flags [S], length 0`;
  const probes = [echo("10.244.2.1", "10.4.0.2"), echo("10.244.2.1", "10.4.0.2", 64), syn(1108)];
  const others = [
    echo("10.244.2.2", "10.4.0.2"),
    echo("10.244.2.1", "10.244.3.2"),
    echo("10.244.2.1", "10.4.0.2", 1_000),
    syn(443),
  ];
  const leaksWithReboot = (host: string) =>
    findLeaks([...probes, ...others], { ...plan, faults: [{ fault: "reboot", host }] });
  assert.deepEqual(findLeaks(probes, plan), probes);
  assert.deepEqual(leaksWithReboot("b1"), [...probes, ...others]);
  assert.deepEqual(leaksWithReboot("a1"), others);
});
