/** WatchList when it is enabled, disabled, or broken by an old etcd. */
import assert from "node:assert/strict";
import { after, before, describe, it } from "node:test";
import {
  createKubeClient,
  type KubeClient,
  type ListWatch,
  StatusError,
} from "../../../../src/kube/index.ts";
import { configOf, type RealServer, startServer } from "./servers.ts";
import { createNodes, setCounter, trackNodes } from "./tracked-reflector.ts";
import { MINOR, OLD_ETCD } from "./versions.ts";

/** The default of the WatchList feature gate. */
const ENABLED = MINOR === 32 || MINOR >= 34;

describe("kube-apiserver: WatchList", () => {
  if (ENABLED && !OLD_ETCD) {
    testWithServer(
      "syncs through a single stream, and syncs again after its version expires",
      async (fixture) => {
        const { calls, tracked } = fixture;
        await tracked.assertInSync();
        assert.deepEqual(calls, ["watch-list"]);
        await expireVersion(fixture);
        await tracked.assertInSync();
        assert.equal(tracked.statuses.filter((kind) => kind === "synced").length, 2);
        assert.ok(!tracked.statuses.includes("no-watch-list"));
        assert.equal(tracked.statuses.filter((kind) => kind === "synced").length, 2);
      },
    );
  } else {
    testWithServer(
      "tries WatchList once, then uses paginated lists, also after its version expires",
      async (fixture) => {
        const { calls, errors, tracked } = fixture;
        await tracked.assertInSync();
        assert.deepEqual(calls, ["watch-list", "page", "watch"]);
        const [rejection] = errors;
        assert.ok(rejection instanceof StatusError, String(rejection));
        assert.deepEqual([rejection.status, rejection.isWatchEvent], ENABLED ? [500, true] : [422, false]);
        assert.match(rejection.message, ENABLED ? /RequestWatchProgress is disabled/ : /sendInitialEvents/);
        await expireVersion(fixture);
        await tracked.assertInSync();
        assert.equal(tracked.statuses.filter((kind) => kind === "synced").length, 2);
        assert.equal(calls.filter((call) => call === "watch-list").length, 1, calls.join());
        assert.equal(tracked.statuses.filter((kind) => kind === "no-watch-list").length, 1);
      },
    );
  }
});

interface Fixture {
  readonly server: RealServer;
  readonly admin: KubeClient;
  readonly calls: string[];
  /** The errors of WatchList requests. */
  readonly errors: unknown[];
  readonly tracked: ReturnType<typeof trackNodes>;
}

/** Registers a test with its own server and a WatchList reflector whose calls are recorded. */
function testWithServer(title: string, test: (fixture: Fixture) => Promise<void>): void {
  describe("a reflector", () => {
    let server: RealServer;
    before(async () => {
      server = await startServer();
    });
    after(() => server?.close());

    it(title, async () => {
      const admin = createKubeClient({ config: configOf(server) });
      await createNodes(admin, ["n-0", "n-1", "n-2"]);
      const calls: string[] = [];
      const errors: unknown[] = [];
      const tracked = trackNodes(recordCalls(admin, calls, errors), admin, { watchList: true });
      try {
        await test({ server, admin, calls, errors, tracked });
      } finally {
        await tracked.reflector.stop();
        admin.close();
      }
    });
  });
}

function recordCalls(client: KubeClient, calls: string[], errors: unknown[]): ListWatch {
  return {
    listPage(resource, options) {
      calls.push("page");
      return client.listPage(resource, options);
    },
    watch(resource, options) {
      calls.push(options.initialEvents ? "watch-list" : "watch");
      const watching = client.watch(resource, options);
      if (options.initialEvents) watching.catch((error: unknown) => errors.push(error));
      return watching;
    },
  };
}

/** Stops the reflector, changes a Node, expires the reflector's version and starts it again. */
async function expireVersion({ server, admin, tracked }: Fixture): Promise<void> {
  await tracked.reflector.stop();
  await setCounter(admin, "n-1", 1);
  await server.cluster.compact();
  await server.cluster.kill();
  await server.cluster.start();
  tracked.reflector.start();
}
