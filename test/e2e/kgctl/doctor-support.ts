/** Runs `kgctl doctor` against a lab, and compares its findings. */
import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import { isDeepStrictEqual } from "node:util";
import { applyFault, type FaultSpec, type Heal, type Lab, scaledTimeout } from "../../../src/lab/index.ts";
import type { DoctorReport, Finding } from "../../../src/status/doctor/index.ts";
import { kgctl } from "./support.ts";

type Cluster = Pick<Lab, "controlPlane">;

export interface Outcome extends DoctorReport {
  readonly status: number | null;
}

export async function doctor(cluster: Cluster, ...flags: string[]): Promise<Outcome> {
  const { status, stdout, stderr } = await kgctl(cluster, "doctor", "-o", "json", ...flags);
  assert.equal(stderr, "");
  return { ...JSON.parse(stdout), status };
}

/** One line for each finding, such as `error no-handshake north-1`. */
export function headlines({ findings }: DoctorReport): string[] {
  return findings.map(({ severity, code, objects }) =>
    [severity, code, ...objects.map(({ name }) => name)].join(" "),
  );
}

/** Asserts that a single run gives exactly this finding. */
export async function onlyFinding(cluster: Cluster, headline: string): Promise<Finding<string>> {
  const outcome = await doctor(cluster);
  assert.deepEqual(headlines(outcome), [headline], JSON.stringify(outcome, undefined, 2));
  return outcome.findings[0] ?? assert.fail();
}

/** Like `onlyFinding`, for a change that agents need time to act on. */
export async function untilFinding(cluster: Cluster, headline: string, timeout?: number) {
  const outcome = await until(cluster, (each) => isDeepStrictEqual(headlines(each), [headline]), timeout);
  return { ...(outcome.findings[0] ?? assert.fail()), outcome };
}

/** Like `untilFinding`, for a finding that has another cause while the agent starts. */
export async function untilCause(cluster: Cluster, headline: string, cause: RegExp): Promise<void> {
  await until(
    cluster,
    (each) => isDeepStrictEqual(headlines(each), [headline]) && cause.test(each.findings[0]?.cause ?? ""),
  );
}

export async function untilHealthy(cluster: Cluster, timeout?: number): Promise<Outcome> {
  const outcome = await until(cluster, ({ result }) => result === "healthy", timeout);
  assert.deepEqual([outcome.status, outcome.findings, outcome.unchecked], [0, [], []]);
  return outcome;
}

async function until(
  cluster: Cluster,
  isDone: (outcome: Outcome) => boolean,
  timeout = 45_000,
): Promise<Outcome> {
  const deadline = Date.now() + scaledTimeout(timeout);
  for (; ; await sleep(300)) {
    const outcome = await doctor(cluster);
    if (isDone(outcome)) return outcome;
    assert.ok(Date.now() < deadline, JSON.stringify(outcome, undefined, 2));
  }
}

/** Runs `check` while something is broken. Then heals it, and waits until there is no finding. */
export async function whileBroken(
  lab: Lab,
  fault: FaultSpec | (() => Promise<Heal>),
  check: () => Promise<unknown>,
): Promise<void> {
  const heal = await (typeof fault === "function" ? fault() : applyFault(lab, fault));
  try {
    await check();
  } finally {
    await heal();
  }
  await untilHealthy(lab);
}

/** A fault that restarts one agent with other flags, or as another program. */
export function restartedWith(lab: Lab, name: string, flags: readonly string[], command?: readonly string[]) {
  return async (): Promise<Heal> => {
    const host = lab.host(name);
    const original = host.kgOptions;
    const isReplaced = (flag: string) => flags.some((each) => each.split("=")[0] === flag.split("=")[0]);
    const words = [
      ...(command ?? host.kgCommand),
      ...host.kgFlags.filter((flag) => !isReplaced(flag)),
      ...flags,
    ];
    await host.stopKg();
    // The shell swallows the flags that the lab appends, because kg rejects a repeated one.
    await host.startKg({
      ...original,
      command: ["sh", "-c", `exec ${words.map((word) => `'${word}'`).join(" ")}`],
    });
    return async () => {
      await host.stopKg();
      await host.startKg(original);
    };
  };
}

/** A fault that adds one nftables rule on a host. */
export function withRule(lab: Lab, name: string, hook: string, rule: string) {
  return async (): Promise<Heal> => {
    const host = lab.host(name);
    const chain = `chain c { type filter hook ${hook} priority -400; ${rule}; }`;
    await host.run(["nft", `table inet test { ${chain}; }`]);
    return async () => void (await host.run(["nft", "delete table inet test"]));
  };
}
