/** Sends the same valid and invalid requests to the embedded and the real server, and compares responses. */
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
import { REQUESTS } from "./compared-requests.ts";
import { type RawRequest, sendRaw } from "./raw-request.ts";
import { configOf, type RealServer, startServer } from "./servers.ts";

describe("the embedded API server responds like kube-apiserver", () => {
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
    for (const config of configs) await installPeerCrd(config);
  });
  after(async () => {
    await embedded?.close();
    await real?.close();
    await rm(folder, { recursive: true });
  });

  for (const [group, requests] of Object.entries(REQUESTS)) {
    it(group, async () => {
      const differences: string[] = [];
      for (const request of requests) {
        const [fromEmbedded, fromReal] = [
          await sendRaw(configs[0], request),
          await sendRaw(configs[1], request),
        ];
        if (isDeepStrictEqual(fromEmbedded, fromReal)) continue;
        differences.push(
          `${describeRequest(request)}\n  embedded ${JSON.stringify(fromEmbedded)}\n  real     ${JSON.stringify(fromReal)}`,
        );
      }
      assert.ok(
        differences.length === 0,
        `${differences.length} responses differ\n${differences.join("\n")}`,
      );
    });
  }
});

async function installPeerCrd(config: ClusterConfig): Promise<void> {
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

function describeRequest({ method, path, patch, body }: RawRequest): string {
  return `${method} ${path} ${patch ?? ""} ${JSON.stringify(body)}`.slice(0, 300);
}
