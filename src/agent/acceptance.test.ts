/** What the agent hears of what its cluster accepts, and what it does with it. */
import assert from "node:assert/strict";
import { afterEach, beforeEach, describe, it, mock } from "node:test";
import { watchAcceptance } from "../api/index.ts";
import {
  type ConfigMapObject,
  type ListPageOptions,
  type ListWatch,
  StatusError,
  type WatchEvent,
  type WatchOptions,
} from "../kube/index.ts";
import { CLUSTERMESH_LABELS, readAcceptance } from "../mesh/index.ts";
import { createLogger } from "../telemetry/index.ts";
import { keyOf, prefixOf } from "./cluster.test-kit.ts";
import { holdClock, releaseClock, Stage } from "./stage.test-kit.ts";

describe("the watch of what is accepted", () => {
  it("is of one object, by name; its word counts, and that of a later change", async () => {
    const { api, watch, changes } = watched([configMap({ b: "10.2.0.0/16 oops" })]);
    assert.equal(watch.known, false);
    await api.opened();
    assert.deepEqual(api.asked[0], ["configmaps", "kube-system", "metadata.name=clustermesh-accept"]);
    assert.equal(watch.known, true);
    assert.equal(watch.current?.accepts("b", prefixOf("10.2.1.0/24")), true);
    assert.equal(watch.current?.accepts("b", prefixOf("10.3.1.0/24")), false);
    const before = changes.count;
    api.send({ type: "MODIFIED", object: configMap({ b: "10.3.0.0/16" }) });
    assert.equal(watch.current?.accepts("b", prefixOf("10.3.1.0/24")), true);
    assert.ok(changes.count > before);
    await watch.stop();
    assert.match(changes.log[0] ?? "", /"level":"warn".*no prefix.*"text":"oops"/);
  });

  it("without the object everything is accepted, said once; when it comes and goes, it counts and ends", async () => {
    const { api, watch, changes } = watched([]);
    await api.opened();
    assert.deepEqual([watch.known, watch.current], [true, undefined]);
    assert.match(changes.log.join(""), /everything is accepted from other clusters.*no such ConfigMap/);
    api.send({ type: "ADDED", object: configMap({}) });
    assert.equal(watch.current?.accepts("b", prefixOf("10.2.1.0/24")), false);
    api.send({ type: "DELETED", object: configMap({}) });
    assert.equal(watch.current, undefined);
    await watch.stop();
    assert.equal(changes.log.length, 2);
  });

  it("without the permission everything is accepted, said once, and the agent need not wait", async () => {
    holdClock();
    const { api, watch, changes } = watched(new StatusError(403, "Forbidden", "no"));
    await api.refused(4);
    assert.equal(watch.known, false, "a server that starts has not loaded its roles");
    await api.refused(5);
    assert.deepEqual([watch.known, watch.current], [true, undefined]);
    releaseClock();
    await watch.stop();
    assert.deepEqual(changes.log.length, 1);
    assert.match(changes.log[0] ?? "", /may not read it/);
  });

  it("an API server that fails otherwise has said nothing", async () => {
    const { api, watch } = watched(new StatusError(500, "InternalError", "no"));
    await api.refused();
    assert.equal(watch.known, false);
    await watch.stop();
  });
});

describe("an agent whose cluster has a say", () => {
  beforeEach(holdClock);
  afterEach(releaseClock);

  it("changes nothing before it knows what is accepted, and then carries only that", async () => {
    const stage = new Stage({ peers: [remotePeer()] });
    stage.acceptance.known = false;
    stage.agent.start();
    await stage.advance(5_000);
    assert.equal(stage.applied.length, 0);
    stage.acceptance.known = true;
    stage.acceptance.current = readAcceptance({ b: "10.2.0.0/16" }).acceptance;
    stage.agent.changed("what is accepted");
    await stage.advance(3_000);
    assert.deepEqual(
      stage.peer(keyOf(9))?.allowedIPs.map(({ text }) => text),
      ["10.2.1.0/24"],
    );
    assert.equal(stage.metric('kilomesh_problems{reason="peer-not-accepted"}'), 1);
    stage.acceptance.current = readAcceptance({}).acceptance;
    stage.agent.changed("what is accepted");
    await stage.advance(3_000);
    assert.equal(stage.peer(keyOf(9)), undefined);
    await stage.agent.stop();
  });
});

function remotePeer() {
  const labels = { [CLUSTERMESH_LABELS.mesh]: "m", [CLUSTERMESH_LABELS.source]: "b" };
  const spec = { publicKey: keyOf(9), allowedIPs: ["10.2.1.0/24", "10.96.0.0/12"] };
  return { metadata: { name: "m--b--n", labels }, spec };
}

function configMap(data: Readonly<Record<string, string>>): ConfigMapObject {
  const metadata = { name: "clustermesh-accept", namespace: "kube-system", resourceVersion: "2" };
  return { metadata, data };
}

function watched(answer: readonly ConfigMapObject[] | Error) {
  const api = new OneObject(answer);
  const changes = { count: 0, log: [] as string[] };
  const watch = watchAcceptance({
    client: api,
    namespace: "kube-system",
    log: createLogger({ level: "info", write: (line) => changes.log.push(line) }),
    onChange: () => {
      changes.count += 1;
    },
  });
  watch.start();
  return { api, watch, changes };
}

/** An API server that knows these objects, or refuses. */
class OneObject implements ListWatch {
  readonly asked: unknown[][] = [];
  readonly #answer: readonly ConfigMapObject[] | Error;
  #watch: WatchOptions<never> | undefined;
  #tries = 0;

  constructor(answer: readonly ConfigMapObject[] | Error) {
    this.#answer = answer;
  }

  async listPage(resource: { plural: string }, options: ListPageOptions = {}): Promise<never> {
    this.asked.push([resource.plural, options.namespace, options.fieldSelector]);
    this.#tries += 1;
    if (this.#answer instanceof Error) throw this.#answer;
    return { items: this.#answer, resourceVersion: "1" } as never;
  }

  watch(_resource: unknown, options: WatchOptions<never>): Promise<void> {
    this.#watch = options;
    options.onOpen?.();
    return new Promise((_resolve, reject) => {
      options.signal?.addEventListener("abort", () => reject(options.signal?.reason));
    });
  }

  send(event: WatchEvent<ConfigMapObject>): void {
    this.#watch?.onEvent(event as never);
  }

  async opened(): Promise<void> {
    while (this.#watch === undefined) await new Promise((resolve) => setImmediate(resolve));
  }

  /** So often. */
  async refused(times = 1): Promise<void> {
    while (this.#tries < times) {
      if (this.#tries > 0) mock.timers.tick(30_000);
      await new Promise((resolve) => setImmediate(resolve));
    }
    await new Promise((resolve) => setImmediate(resolve));
  }
}
