import assert from "node:assert/strict";
import { it } from "node:test";
import { diagnose } from "./diagnose.ts";
import { simulate } from "./evidence.test-kit.ts";

function findingsWith(drops = (_from: string, _to: string) => false) {
  const problems = [{ reason: "failover-probes-blocked", message: "no echo is answered" }] as const;
  const failover = {
    role: "standby",
    leader: "n3",
    epoch: 1,
    preferred: "n3",
    gateways: [],
    problems,
  } as const;
  return diagnose(simulate({ size: 4, drops, live: (node) => (node < "n3" ? { failover } : {}) })).findings;
}

it("warns once about the standbys whose probes are blocked", () => {
  const [finding, ...others] = findingsWith();
  assert.deepEqual(others, []);
  assert.deepEqual(
    [finding?.code, finding?.severity, finding?.objects.map(({ name }) => name), finding?.cause],
    ["failover-probes-blocked", "warning", ["n1", "n2"], "no echo is answered"],
  );
});

it("leaves out blocked probes that a broken leader explains", () => {
  const findings = findingsWith((from, to) => from === "n3" || to === "n3");
  assert.deepEqual(
    findings.map(({ code }) => code),
    ["no-handshake"],
  );
});

it("warns about a preferred gateway that was replaced and is still broken, and about other unready standbys", () => {
  const standby = { ready: false, message: "its tunnels do not work" };
  const failover = {
    role: "standby",
    leader: "n3",
    epoch: 2,
    preferred: "n1",
    gateways: [],
    problems: [],
    standby,
  } as const;
  const { findings } = diagnose(simulate({ size: 3, live: (node) => (node < "n3" ? { failover } : {}) }));
  assert.deepEqual(
    findings.map(({ code, objects, cause }) => [code, objects[0]?.name, cause]),
    [
      [
        "gateway-replaced",
        "n1",
        "n3 leads instead of this preferred gateway, which is not ready: its tunnels do not work",
      ],
      ["standby-not-ready", "n2", "this standby could not take over from n3: its tunnels do not work"],
    ],
  );
});
