/** A harness for client tests, which closes its servers and clients after each test. */
import assert from "node:assert/strict";
import { afterEach } from "node:test";
import { TEST_CA } from "../certificates.test-kit.ts";
import type { ClusterConfig } from "../config/cluster-config.ts";
import type { KubeError } from "../errors.ts";
import { createKubeClient, type KubeClient, type KubeClientOptions } from "./client.ts";
import {
  type Handler,
  type ScriptedServer,
  type ScriptedServerOptions,
  startScriptedServer,
} from "./scripted-server.test-kit.ts";

export const NODE = { metadata: { name: "a", resourceVersion: "1" } };

export interface ClientHarness {
  serve(handler: Handler, options?: ScriptedServerOptions): Promise<ScriptedServer>;
  connect(
    server: { url: string },
    config?: Partial<ClusterConfig>,
    options?: Partial<KubeClientOptions>,
  ): KubeClient;
  /** Registers a cleanup to run after the test. */
  defer(close: () => unknown): void;
}

/** Call this inside a `describe`. */
export function clientHarness(): ClientHarness {
  const toClose: (() => unknown)[] = [];
  afterEach(async () => {
    for (const close of toClose.splice(0).reverse()) await close();
  });
  return {
    async serve(handler, options) {
      const server = await startScriptedServer(handler, options);
      toClose.push(() => server.close());
      return server;
    },
    connect(server, config = {}, options = {}) {
      const client = createKubeClient({ config: { ...configFor(server.url), ...config }, ...options });
      toClose.push(() => client.close());
      return client;
    },
    defer: (close) => toClose.push(close),
  };
}

function configFor(url: string): ClusterConfig {
  return { server: url, source: "kubeconfig k", credentials: () => ({ ca: TEST_CA }) };
}

/** Asserts that the call rejects with this class and code, and with a message that contains all `texts`. */
export async function rejects(
  call: Promise<unknown>,
  type: abstract new (...args: never[]) => KubeError,
  code: string | RegExp,
  texts: readonly string[],
): Promise<KubeError> {
  const error = await call.then(
    () => assert.fail("expected a rejection"),
    (reason: unknown) => reason,
  );
  assert.ok(error instanceof type, String(error));
  if (typeof code === "string") assert.equal(error.code, code);
  else assert.match(error.code, code);
  for (const text of texts) assert.ok(error.message.includes(text), error.message);
  return error;
}
