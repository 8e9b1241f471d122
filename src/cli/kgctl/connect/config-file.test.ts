import assert from "node:assert/strict";
import { mkdtemp, readdir, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import type { KubeClient, NODES } from "../../../kube/index.ts";
import { createMemoryServer } from "../../../kube/memory-server.test-kit.ts";
import { systemClock } from "../../../runtime/index.ts";
import { flagValues } from "../../framework/flags.ts";
import { processIo } from "../../framework/io.ts";
import { writeConfigFile } from "./config-file.ts";
import { CONNECT_FLAGS } from "./flags.ts";
import { createSession } from "./session.ts";

test("a signal after the Peer was created leaves neither the Peer nor an empty file", async (t) => {
  const folder = await mkdtemp(join(tmpdir(), "connect-"));
  t.after(() => rm(folder, { recursive: true }));
  const server = createMemoryServer(systemClock);
  const plain = server.client();
  const client = {
    ...plain,
    config: { server: "https://127.0.0.1:6443" },
    serverTime: () => undefined,
    async create(...args: Parameters<typeof plain.create>) {
      const created = await plain.create(...args);
      process.emit("SIGHUP");
      return created;
    },
    async list(...[resource, options]: Parameters<typeof plain.list>) {
      options?.signal?.throwIfAborted();
      return plain.list(resource, options);
    },
    delete: async (resource: typeof NODES, name: string) => server.remove(resource, name),
  } as unknown as KubeClient;
  const platform = { name: "darwin", folder, networks: () => [] } as const;
  const session = await createSession(platform, flagValues(CONNECT_FLAGS, []).values, processIo(), "mac");

  await assert.rejects(writeConfigFile(session, client), /cannot add Peer mac: interrupted/);
  assert.deepEqual([server.objects.size, await readdir(folder)], [0, []]);
});
