/** Starts our members and Go's on loopback with fast timing, and stops them when the test ends. */
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import type { TestContext } from "node:test";
import type { MembershipConfig } from "../../../src/gossip/config.ts";
import { createMembership, type Member, parseKeyring } from "../../../src/gossip/index.ts";
import { openTransport } from "../../../src/meshmesh/transport/index.ts";
import { until } from "../../../src/meshmesh/transport/loopback.test-kit.ts";
import { systemClock } from "../../../src/runtime/index.ts";
import { startGoPeer } from "./go-peer.ts";

/** Matches the Go peer's `test` profile. Without periodic push/pull, news can only have come in packets. */
const FAST = { probeInterval: 300, probeTimeout: 100, gossipInterval: 30, pushPullInterval: 0 };

export interface Settings {
  readonly ip?: string;
  /** In base64, the primary first. */
  readonly keys?: readonly string[];
  readonly label?: string;
  /** The application's state in a push/pull. */
  readonly state?: string;
}

export const newKey = (length = 32) => randomBytes(length).toString("base64");
const text = (bytes: Uint8Array) => Buffer.from(bytes).toString();

export async function startOurs(
  t: TestContext,
  name: string,
  settings: Settings & { mode?: "udp" | "tcp"; config?: Partial<MembershipConfig> } = {},
) {
  const { ip = "127.0.0.1", label = "", state = "", mode = "udp" } = settings;
  let { keys } = settings;
  const transport = await openTransport({ bindAddress: ip, port: 0, mode });
  const address = { ip, port: transport.port };
  const [messages, states, changes] = [[] as string[], [] as string[], [] as Member[]];
  const membership = createMembership({
    name,
    address,
    meta: Buffer.from(`about ${name}`),
    config: { ...FAST, ...settings.config },
    transport,
    label,
    keyring: () => keys && parseKeyring(keys.join("\n")),
    clock: systemClock,
    random: Math.random,
    randomBytes,
    delegate: {
      onMessage: (bytes) => messages.push(text(bytes)),
      localState: () => Buffer.from(state),
      mergeState: (bytes) => states.push(text(bytes)),
      onChange: (member) => changes.push({ ...member }),
    },
  });
  const kill = () => {
    membership.stop();
    return transport.close();
  };
  t.after(kill);
  return {
    membership,
    transport,
    address,
    messages,
    states,
    kill,
    names: async () => membership.members().map((member) => member.name),
    member: (other: string) =>
      membership.members().find((member) => member.name === other) ??
      assert.fail(`${name} does not know ${other}`),
    stateOf: (other: string) => changes.findLast((member) => member.name === other)?.state,
    setKeys(next: readonly string[]) {
      keys = next;
    },
  };
}

export async function startGo(t: TestContext, name: string, settings: Settings = {}) {
  const { ip = "127.0.0.1", keys = [], label = "", state = "" } = settings;
  const peer = await startGoPeer({
    name,
    bind: ip,
    profile: "test",
    keys: keys.join(),
    label,
    state,
    meta: `about ${name}`,
    forward: "false",
  });
  t.after(peer.kill);
  const members = async () => (await peer.run("members")).members ?? [];
  return {
    ...peer,
    members,
    names: async () => (await members()).map((member) => member.name),
    join: ({ ip, port }: { ip: string; port: number }) =>
      peer.run("join", { address: ip.includes(":") ? `[${ip}]:${port}` : `${ip}:${port}` }),
    payloads: (kind: "message" | "state") =>
      peer.events.filter(({ event }) => event === kind).map(({ payload }) => payload),
  };
}

/** Waits until each of the members lists exactly these names. */
export function allSee(
  names: readonly string[],
  ...members: { names(): Promise<string[]> }[]
): Promise<void> {
  return until(`all members list ${names}`, async () => {
    const lists = await Promise.all(members.map((member) => member.names()));
    return lists.every((list) => list.sort().join() === names.toSorted().join());
  });
}
