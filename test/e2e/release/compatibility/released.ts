/**
 * Compares a release, built from git history, with this checkout. Both folders have bin/, dist/,
 * charts/ and docs/.
 */
import assert from "node:assert/strict";
import { execFileSync, spawnSync } from "node:child_process";
import { resolve } from "node:path";
import {
  describeFailures,
  type Lab,
  type LabHost,
  type Path,
  waitForPaths,
} from "../../../../src/lab/index.ts";

/** The last release, unless the suite sets KILOMESH_RELEASE. */
export const RELEASED = release(process.env.KILOMESH_RELEASE ?? "");
export const IS_FIRST_RELEASE = process.env.KILOMESH_RELEASE === "36eba79";
export const CURRENT = resolve(".");

/** The folder of a release that scripts/last-release.sh knows, for tests that are about that one. */
export function release(name: string): string {
  const env = { ...process.env, KILOMESH_RELEASE: name };
  return execFileSync("sh", ["scripts/last-release.sh"], { encoding: "utf8", env }).trim();
}

/** Runs a program of one version. Relative paths name the files of the release. */
export function run(version: string, program: string, args: readonly string[]) {
  return spawnSync(`${version}/bin/${program}`, args, { cwd: RELEASED, encoding: "utf8" });
}

/** Objects may gain fields, and human-readable messages may be reworded. Everything else must be equal. */
export function assertExtends(current: unknown, released: unknown, path = "$"): void {
  if (typeof released !== "object" || released === null) {
    if (typeof released === "string" && /\.(message|notServed)$/.test(path))
      assert.equal(typeof current, "string", path);
    else assert.deepEqual({ [path]: current }, { [path]: released });
    return;
  }
  assert.ok(typeof current === "object" && current !== null, `${path} is gone`);
  if (Array.isArray(released))
    assert.equal(Reflect.get(current, "length"), released.length, `length of ${path}`);
  for (const [key, value] of Object.entries(released))
    assertExtends(Reflect.get(current, key), value, `${path}.${key}`);
}

export async function assertPaths(paths: readonly Path[]): Promise<void> {
  assert.ok(paths.length > 0);
  assert.equal(describeFailures(await waitForPaths(paths, { deadline: 60_000 })), "");
}

/** Pings in a ring through the pods of all nodes, while `change` runs. */
export async function assertNoLoss(lab: Lab, change: () => Promise<void>): Promise<void> {
  const pods = lab.nodes.flatMap((node) => node.pods);
  const streams = await Promise.all(
    pods.map((pod, index) => lab.stream(pod, pods.at(index - 1)?.address ?? "")),
  );
  try {
    await change();
  } catch (error) {
    await Promise.all(streams.map((stream) => stream.discard()));
    throw error;
  }
  const results = await Promise.all(streams.map((stream) => stream.stop()));
  assert.deepEqual(
    results.map(({ lost }) => lost),
    lab.nodes.map(() => 0),
  );
}

/** The body of a page on a host's loopback address, or undefined unless the status is 200. */
export async function httpGet(host: LabHost, port: number, path: string): Promise<string | undefined> {
  const script = `exec 3<>/dev/tcp/127.0.0.1/${port} && printf 'GET ${path} HTTP/1.0\\r\\n\\r\\n' >&3 && cat <&3`;
  const { stdout } = await host.execute(["bash", "--norc", "-c", script]);
  return /^HTTP\/1\.\d 200 .*?\r\n\r\n(.*)$/s.exec(stdout)?.[1];
}

/** The `# TYPE` lines of a program's metrics. */
export async function metricTypes(host: LabHost, port: number): Promise<string[]> {
  return (await httpGet(host, port, "/metrics"))?.match(/^# TYPE .*/gm) ?? [];
}

export function assertIncludes(current: readonly string[], released: readonly string[]): void {
  assert.ok(released.length > 0, "nothing was found in the release");
  assert.deepEqual(
    released.filter((item) => !current.includes(item)),
    [],
  );
}
