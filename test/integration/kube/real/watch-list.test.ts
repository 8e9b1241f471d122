/** WatchList where it is served, where it is switched off, and where it fails because etcd is too old. */
import assert from "node:assert/strict";
import { after, before, describe, it } from "node:test";
import {
  createKubeClient,
  type KubeClient,
  type ListWatch,
  StatusError,
} from "../../../../src/kube/index.ts";
import { count, createNodes, follow } from "./followed.ts";
import { configOf, type RealServer, startServer } from "./servers.ts";
import { MINOR, OLD_ETCD } from "./versions.ts";

/** The default of the WatchList feature gate. */
const ENABLED = MINOR === 32 || MINOR >= 34;

describe("kube-apiserver: WatchList", () => {
  if (ENABLED && !OLD_ETCD) {
    on(
      "one stream brings what is there and what comes, and again after an expired version",
      async (place) => {
        const { calls, one } = place;
        await one.agrees();
        assert.deepEqual(calls, ["watch-list"]);
        await missSomething(place);
        await one.agrees();
        assert.equal(one.statuses.filter((kind) => kind === "synced").length, 2);
        assert.ok(!one.statuses.includes("no-watch-list"));
        assert.equal(one.statuses.filter((kind) => kind === "synced").length, 2);
      },
    );
  } else {
    on("not served: tried once; pages from then on, also after an expired version", async (place) => {
      const { calls, errors, one } = place;
      await one.agrees();
      assert.deepEqual(calls, ["watch-list", "page", "watch"]);
      const [refusal] = errors;
      assert.ok(refusal instanceof StatusError, String(refusal));
      assert.deepEqual([refusal.status, refusal.isWatchEvent], ENABLED ? [500, true] : [422, false]);
      assert.match(refusal.message, ENABLED ? /RequestWatchProgress is disabled/ : /sendInitialEvents/);
      await missSomething(place);
      await one.agrees();
      assert.equal(one.statuses.filter((kind) => kind === "synced").length, 2);
      assert.equal(calls.filter((call) => call === "watch-list").length, 1, calls.join());
      assert.equal(one.statuses.filter((kind) => kind === "no-watch-list").length, 1);
    });
  }
});

interface Place {
  readonly server: RealServer;
  readonly admin: KubeClient;
  readonly calls: string[];
  /** What watches with initial events failed with. */
  readonly errors: unknown[];
  readonly one: ReturnType<typeof follow>;
}

/** Declares a test on a server of its own, with a reflector that asks for WatchList and is counted. */
function on(title: string, test: (place: Place) => Promise<void>): void {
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
      const one = follow(counted(admin, calls, errors), admin, { watchList: true });
      try {
        await test({ server, admin, calls, errors, one });
      } finally {
        await one.reflector.stop();
        admin.close();
      }
    });
  });
}

function counted(client: KubeClient, calls: string[], errors: unknown[]): ListWatch {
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

/** The reflector does not run while a node changes and the server forgets it. */
async function missSomething({ server, admin, one }: Place): Promise<void> {
  await one.reflector.stop();
  await count(admin, "n-1", 1);
  await server.cluster.compact();
  await server.cluster.kill();
  await server.cluster.start();
  one.reflector.start();
}
