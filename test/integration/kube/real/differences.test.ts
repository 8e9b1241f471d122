/** The embedded server answers as the real one does: the same requests to both, good and bad ones. */
import assert from "node:assert/strict";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, describe, it } from "node:test";
import { isDeepStrictEqual } from "node:util";
import { PEER_CRD } from "../../../../src/api/index.ts";
import {
  type ClusterConfig,
  CUSTOM_RESOURCE_DEFINITIONS,
  createKubeClient,
  PEERS,
} from "../../../../src/kube/index.ts";
import {
  type ApiServer,
  makeCertificates,
  startApiServer,
} from "../../../../src/lab/control-plane/fake/index.ts";
import { type Asked, ask } from "./asked.ts";
import { REQUESTS } from "./requests.ts";
import { configOf, type RealServer, startServer } from "./servers.ts";

describe("the embedded API server answers as kube-apiserver", () => {
  let real: RealServer;
  let embedded: ApiServer;
  let folder: string;
  let configs: readonly [ClusterConfig, ClusterConfig];
  before(async () => {
    folder = await mkdtemp(join(tmpdir(), "kilomesh-differences-"));
    const { ca, server: tls } = await makeCertificates(folder);
    embedded = await startApiServer({ tls, tokens: { admin: { name: "admin", groups: [] } } });
    real = await startServer();
    const credentials = () => ({ ca, token: "admin" });
    configs = [{ server: embedded.url, source: "embedded", credentials }, configOf(real)];
    for (const config of configs) await installPeers(config);
  });
  after(async () => {
    await embedded?.close();
    await real?.close();
    await rm(folder, { recursive: true });
  });

  for (const [group, requests] of Object.entries(REQUESTS)) {
    it(group, async () => {
      const differences: string[] = [];
      for (const asked of requests) {
        const [ours, theirs] = [await ask(configs[0], asked), await ask(configs[1], asked)];
        if (isDeepStrictEqual(ours, theirs)) continue;
        differences.push(
          `${textOf(asked)}\n  embedded ${JSON.stringify(ours)}\n  real     ${JSON.stringify(theirs)}`,
        );
      }
      assert.ok(differences.length === 0, `${differences.length} answers differ\n${differences.join("\n")}`);
    });
  }
});

async function installPeers(config: ClusterConfig): Promise<void> {
  const client = createKubeClient({ config });
  try {
    await client.create(CUSTOM_RESOURCE_DEFINITIONS, PEER_CRD);
    for (let tries = 0; tries < 400; tries++) {
      const isServed = await client.list(PEERS).then(
        () => true,
        () => false,
      );
      if (isServed) return;
      await new Promise((resolve) => setTimeout(resolve, 50));
    }
    assert.fail("Peers are not served");
  } finally {
    client.close();
  }
}

function textOf({ method, path, patch, body }: Asked): string {
  return `${method} ${path} ${patch ?? ""} ${JSON.stringify(body)}`.slice(0, 300);
}
