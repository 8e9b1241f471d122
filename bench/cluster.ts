/** Reports what the tests in test/e2e/cluster measure. */
import { spawnSync } from "node:child_process";
import { rmSync, writeFileSync } from "node:fs";
import { FIGURES_FILE, type Figures, readFigures } from "../test/e2e/cluster/figures.ts";
import { type Benchmark, count, seconds } from "./harness.ts";

const LOG = ".build/bench-cluster.log";

export const realCluster: Benchmark = {
  name: "real-cluster",
  title: "Real clusters",
  method:
    "Runs the `cluster` test suite: Kubernetes 1.37 with kubelets, containerd, kube-proxy and the charts. Loss is counted on four streams of 100 pings a second between pods on different nodes. The first run has to build Kubernetes.",
  async run() {
    const figure = runSuite("cluster");
    return {
      figures: [
        count("Chart upgrade from the last release: pings lost", figure("lostInUpgrade")),
        count("Rolling update of the agents: pings lost", figure("lostInRollingUpdate")),
        count("Leader's node drained: pings lost by the remaining pods", figure("lostInDrain"), 40),
        count("Agents deleted and reinstalled: pings lost", figure("lostInReinstallation")),
        seconds("Tunnel pod replaced: outage of its node", [figure("tunnelSilence")], 7),
        count("Tunnel pod replaced: pings lost between other nodes", figure("lostElsewhere")),
        count("Tunnel pod replaced: unencrypted packets between locations", figure("packetsInClear")),
        count("Chart uninstalled: leftovers on hosts and Nodes", figure("tracesLeft")),
        seconds(
          "Joining two clusters: from the first command until pods connect",
          [figure("secondsToJoin")],
          60,
        ),
      ],
    };
  },
};

export const connectivity: Benchmark = {
  name: "connectivity",
  title: "kgctl connectivity test",
  method:
    "Runs the `connectivity` test suite, and times the command from its start until it has asked to delete its pods. The cluster has real kubelets, and its nodes already have the image.",
  async run() {
    return { figures: [seconds("Four nodes, 210 checks", [runSuite("connectivity")("secondsToTest")], 60)] };
  },
};

/** Returns a reader of the figures that the suite has recorded. */
function runSuite(suite: string): (name: keyof Figures) => number {
  rmSync(FIGURES_FILE, { force: true });
  const { status, stdout, stderr } = spawnSync(process.execPath, ["scripts/suites.mjs", suite], {
    encoding: "utf8",
    maxBuffer: 1 << 26,
  });
  writeFileSync(LOG, `${stdout}${stderr}`);
  if (status !== 0) throw new Error(`the suite failed; see ${LOG}`);
  const measured = readFigures();
  return (name) => {
    const value = measured[name];
    if (value === undefined) throw new Error(`the suite did not record ${name}`);
    return value;
  };
}
