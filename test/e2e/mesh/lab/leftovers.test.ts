import assert from "node:assert/strict";
import { type ChildProcess, execFileSync, spawn } from "node:child_process";
import { randomUUID } from "node:crypto";
import { once } from "node:events";
import { existsSync, readdirSync, readFileSync, readlinkSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { describe, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { build } from "esbuild";
import { changedSince, traces } from "../../../../bench/mesh/traces.ts";
import { Lab, ScenarioError } from "../../../../src/lab/index.ts";
import { THREE_SITES } from "./stub-agent.ts";
import { stubAgentOptions } from "./support.ts";

interface LabResources {
  readonly folder: string;
  readonly networks: readonly string[];
  /** The PID of a child that the lab waits for. */
  readonly stoppable: number;
}

describe("a lab leaves nothing behind", () => {
  test("when the lab is killed", async () => {
    const { lab, traces } = await startLab();
    lab.kill("SIGKILL");
    await once(lab, "exit");
    await assertNothingLeft(traces);
  });

  test("when it is killed while its processes are paused", async () => {
    const { lab, traces } = await startLab();
    for (const pid of processesIn(traces.networks)) {
      if (readOr(() => readFileSync(`/proc/${pid}/comm`, "utf8")) === "wireguard-go\n")
        process.kill(Number(pid), "SIGSTOP");
    }
    process.kill(traces.stoppable, "SIGSTOP");
    await sleep(50);
    lab.kill("SIGKILL");
    await once(lab, "exit");
    await assertNothingLeft(traces);
  });

  test("after Ctrl-C", async () => {
    const { lab, traces } = await startLab();
    lab.kill("SIGINT");
    const [status] = await once(lab, "exit");
    assert.equal(status, 0);
    await assertNothingLeft(traces);
  });

  test("when it stops while one of its processes is paused", async () => {
    const lab = await Lab.start(THREE_SITES, await stubAgentOptions([]));
    const networks = lab.hosts.map((host) => readlinkSync(`/proc/${host.target.pid}/ns/net`));
    const daemon = await lab.host("n1").startDaemon("sleeper", ["sleep", "1000"]);
    daemon.signal("SIGSTOP");
    await sleep(50);
    await lab.stop();
    assert.equal(existsSync(lab.state.path), false);
    assert.deepEqual(processesIn(networks), []);
    // The folder's watchdog process has been killed, but may take a while to exit on a busy machine.
    await assertNothingLeft({ folder: lab.state.path, networks, stoppable: 0 });
  });

  test("when it is killed during startup", async () => {
    const lab = spawnLab();
    await sleep(250);
    lab.kill("SIGKILL");
    await once(lab, "exit");
    await sleep(1000);
    const left = () => [...foldersOf(lab.pid), ...processesThatMention(`kilomesh-lab.${lab.pid}.`)];
    for (const deadline = Date.now() + GONE_WITHIN_MS; left().length > 0 && Date.now() < deadline; )
      await sleep(50);
    assert.deepEqual(left(), []);
  });

  test("when a scenario cannot be built", async () => {
    const twice = {
      name: "twice",
      hosts: [
        { name: "a", public: "203.0.113.1" },
        { name: "a", public: "203.0.113.2" },
      ],
    };
    await assert.rejects(Lab.start(twice, await stubAgentOptions([])), ScenarioError);
    assert.deepEqual(foldersOf(process.pid), []);
  });

  test("when it is stopped twice concurrently", async () => {
    const lab = await Lab.start(THREE_SITES, await stubAgentOptions([]));
    const networks = lab.hosts.map((host) => readlinkSync(`/proc/${host.target.pid}/ns/net`));
    await Promise.all([lab.stop(), lab.stop()]);
    assert.equal(existsSync(lab.state.path), false);
    assert.deepEqual(processesIn(networks), []);
    // The folder's watchdog process has been killed, but may take a while to exit on a busy machine.
    await assertNothingLeft({ folder: lab.state.path, networks, stoppable: 0 });
  });
});

test("the benchmarks' leftover check detects a running lab but not a stopped one", async () => {
  const before = traces();
  const lab = await Lab.start(THREE_SITES, await stubAgentOptions([]));
  const [host] = lab.hosts;
  assert.ok(host !== undefined);
  const network = `network namespace ${readlinkSync(`/proc/${host.target.pid}/ns/net`)}`;
  const folder = `folder ${lab.state.path}`;
  const seen = await changedSince(before, 0);
  await lab.stop();
  assert.ok(seen.includes(network) && seen.includes(folder), seen.join("\n"));
  const left = await changedSince(before, 0);
  assert.ok(!left.includes(network) && !left.includes(folder), left.join("\n"));
});

async function startLab(): Promise<{ lab: ChildProcess; traces: LabResources }> {
  await bundled();
  const lab = spawnLab();
  assert.ok(lab.stdout !== null);
  const [line] = (await once(createInterface({ input: lab.stdout }), "line")) as [string];
  const traces = JSON.parse(line) as LabResources;
  // Make sure that the checks find a running lab, or they would pass vacuously later.
  assert.ok(processesIn(traces.networks).length > 10);
  assert.ok(processesThatMention(traces.folder).length > 0);
  return { lab, traces };
}

function spawnLab(): ChildProcess {
  return spawn(process.execPath, [PROGRAM], { stdio: ["ignore", "pipe", "inherit"] });
}

const PROGRAM = join(process.cwd(), ".build", `lab-to-kill.${randomUUID()}.mjs`);

async function bundled(): Promise<void> {
  await build({
    entryPoints: [join(process.cwd(), "test/e2e/mesh/lab/lab-to-kill.ts")],
    outfile: PROGRAM,
    bundle: true,
    platform: "node",
    format: "esm",
    target: "node20",
    packages: "external",
    logLevel: "warning",
  });
}

/** Cleanup takes about 0.6 s on an idle machine. */
const GONE_WITHIN_MS = 15_000;

async function assertNothingLeft(traces: LabResources): Promise<void> {
  const deadline = Date.now() + GONE_WITHIN_MS;
  // The watchdog has the folder in its command line, and exits after removing it.
  const isLeft = (): boolean =>
    existsSync(traces.folder) ||
    processesIn(traces.networks).length > 0 ||
    processesThatMention(traces.folder).length > 0;
  while (isLeft() && Date.now() < deadline) await sleep(20);
  assert.equal(existsSync(traces.folder), false, "the folder is left");
  assert.deepEqual(processesIn(traces.networks), [], "processes are left in its networks");
  assert.deepEqual(processesThatMention(traces.folder), [], "processes are left");
  const links = execFileSync("ip", ["-o", "link"]).toString();
  assert.doesNotMatch(links, / (n1|s1|h1|wan|lan|kilo0|kube-bridge)[@:]/);
  const mounts = readFileSync("/proc/mounts", "utf8");
  assert.ok(!mounts.includes(traces.folder), "mounts are left");
}

function processes(): string[] {
  return readdirSync("/proc").filter((entry) => /^\d+$/.test(entry) && entry !== String(process.pid));
}

function processesIn(networks: readonly string[]): string[] {
  return processes().filter((pid) => networks.includes(readOr(() => readlinkSync(`/proc/${pid}/ns/net`))));
}

function processesThatMention(text: string): string[] {
  return processes().filter((pid) =>
    readOr(() => readFileSync(`/proc/${pid}/cmdline`, "utf8")).includes(text),
  );
}

function foldersOf(pid: number | undefined): string[] {
  return readdirSync(tmpdir()).filter((name) => name.startsWith(`kilomesh-lab.${pid}.`));
}

function readOr(read: () => string): string {
  try {
    return read();
  } catch {
    return "";
  }
}
