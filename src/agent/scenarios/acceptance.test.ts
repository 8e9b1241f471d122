/** The ConfigMap that limits which prefixes are accepted from other clusters. */
import assert from "node:assert/strict";
import { afterEach, beforeEach, describe, it, mock } from "node:test";
import { watchAcceptance } from "../../api/index.ts";
import {
  type ConfigMapObject,
  type ListPageOptions,
  type ListWatch,
  StatusError,
  type WatchEvent,
  type WatchOptions,
} from "../../kube/index.ts";
import { CLUSTERMESH_LABELS, readAcceptance } from "../../mesh/index.ts";
import { createLogger } from "../../telemetry/index.ts";
import { keyOf, prefixOf } from "../testing/fake-cluster.test-kit.ts";
import { AgentHarness, mockTimers, restoreTimers } from "../testing/harness.test-kit.ts";

describe("watchAcceptance", () => {
  it("watches one ConfigMap by name and follows its changes", async () => {
    const { api, watch, changes } = watched([configMap({ b: "10.2.0.0/16 oops" })]);
    assert.equal(watch.known, false);
    await api.opened();
    assert.deepEqual(api.requests[0], ["configmaps", "kube-system", "metadata.name=clustermesh-accept"]);
    assert.equal(watch.known, true);
    assert.equal(watch.current?.accepts("b", prefixOf("10.2.1.0/24")), true);
    assert.equal(watch.current?.accepts("b", prefixOf("10.3.1.0/24")), false);
    const before = changes.count;
    api.send({ type: "MODIFIED", object: configMap({ b: "10.3.0.0/16" }) });
    assert.equal(watch.current?.accepts("b", prefixOf("10.3.1.0/24")), true);
    assert.ok(changes.count > before);
    await watch.stop();
    assert.match(changes.log[0] ?? "", /"level":"warn".*invalid prefix.*"text":"oops"/);
  });

  it("accepts everything while the ConfigMap is missing, and logs that once", async () => {
    const { api, watch, changes } = watched([]);
    await api.opened();
    assert.deepEqual([watch.known, watch.current], [true, undefined]);
    assert.match(changes.log.join(""), /accepting all prefixes from other clusters.*does not exist/);
    api.send({ type: "ADDED", object: configMap({}) });
    assert.equal(watch.current?.accepts("b", prefixOf("10.2.1.0/24")), false);
    api.send({ type: "DELETED", object: configMap({}) });
    assert.equal(watch.current, undefined);
    await watch.stop();
    assert.equal(changes.log.length, 2);
  });

  it("accepts everything if it may not read the ConfigMap, and logs that once", async () => {
    mockTimers();
    const { api, watch, changes } = watched(new StatusError(403, "Forbidden", "no"));
    await api.refused(4);
    assert.equal(watch.known, false, "a starting API server has not loaded its roles yet");
    await api.refused(5);
    assert.deepEqual([watch.known, watch.current], [true, undefined]);
    restoreTimers();
    await watch.stop();
    assert.deepEqual(changes.log.length, 1);
    assert.match(changes.log[0] ?? "", /no permission to read/);
  });

  it("keeps waiting after any other error", async () => {
    const { api, watch } = watched(new StatusError(500, "InternalError", "no"));
    await api.refused();
    assert.equal(watch.known, false);
    await watch.stop();
  });
});

describe("an agent in a cluster that restricts remote prefixes", () => {
  beforeEach(mockTimers);
  afterEach(restoreTimers);

  it("waits for the ConfigMap, then configures only the accepted prefixes", async () => {
    const harness = new AgentHarness({ peers: [remotePeer()] });
    harness.acceptance.known = false;
    harness.agent.start();
    await harness.advance(5_000);
    assert.equal(harness.applied.length, 0);
    harness.acceptance.known = true;
    harness.acceptance.current = readAcceptance({ b: "10.2.0.0/16" }).acceptance;
    harness.agent.requestReconcile("acceptance");
    await harness.advance(3_000);
    assert.deepEqual(
      harness.peer(keyOf(9))?.allowedIPs.map(({ text }) => text),
      ["10.2.1.0/24"],
    );
    assert.equal(harness.metric('kilomesh_problems{reason="peer-not-accepted"}'), 1);
    harness.acceptance.current = readAcceptance({}).acceptance;
    harness.agent.requestReconcile("acceptance");
    await harness.advance(3_000);
    assert.equal(harness.peer(keyOf(9)), undefined);
    await harness.agent.stop();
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
  const api = new FakeConfigMapApi(answer);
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

/** An API server that lists these objects, or fails with this error. */
class FakeConfigMapApi implements ListWatch {
  readonly requests: unknown[][] = [];
  readonly #answer: readonly ConfigMapObject[] | Error;
  #watch: WatchOptions<never> | undefined;
  #tries = 0;

  constructor(answer: readonly ConfigMapObject[] | Error) {
    this.#answer = answer;
  }

  async listPage(resource: { plural: string }, options: ListPageOptions = {}): Promise<never> {
    this.requests.push([resource.plural, options.namespace, options.fieldSelector]);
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

  /** Resolves once the given number of lists has been attempted. */
  async refused(times = 1): Promise<void> {
    while (this.#tries < times) {
      if (this.#tries > 0) mock.timers.tick(30_000);
      await new Promise((resolve) => setImmediate(resolve));
    }
    await new Promise((resolve) => setImmediate(resolve));
  }
}
