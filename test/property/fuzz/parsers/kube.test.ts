/** Fuzzes the input from API servers, proxies, kubeconfigs and mounted credentials. */
import assert from "node:assert/strict";
import type { IncomingMessage } from "node:http";
import { PassThrough } from "node:stream";
import { describe, it } from "node:test";
import fc from "fast-check";
import { projectNode, projectPeer } from "../../../../src/api/index.ts";
import { LineSplitter, readBody } from "../../../../src/kube/client/body.ts";
import { createKubeClient, parseListPage } from "../../../../src/kube/client/client.ts";
import {
  parseRetryAfter,
  statusErrorFromEvent,
  statusErrorFromResponse,
} from "../../../../src/kube/client/failures.ts";
import { parseWarnings } from "../../../../src/kube/client/transport.ts";
import { readWatch } from "../../../../src/kube/client/watch.ts";
import { loadClusterConfig } from "../../../../src/kube/config/load.ts";
import { ConfigError, KubeError, ProtocolError, StatusError } from "../../../../src/kube/errors.ts";
import { loadKubectlConfig } from "../../../../src/kube/kubectl/index.ts";
import { NODES } from "../../../../src/kube/resources.ts";
import { createFakeClock } from "../../../../src/runtime/fake-clock.test-kit.ts";
import { mutatedText, NASTY_JSON, NASTY_YAML } from "../generators/mutations.ts";
import { rawNode, rawPeer } from "../generators/objects.ts";
import { runs } from "../runs.ts";
import { assertLinearTime, onlyRejects, onlyThrows, retainedBytes } from "./assertions.ts";

const OPERATION = { verb: "watch", resource: NODES } as const;
const WATCH = { operation: OPERATION, source: "k", timeoutSeconds: 300 };
const MIB = 1024 * 1024;
const VALID_PAGE: unknown = { items: [{ metadata: { name: "a" } }], metadata: { resourceVersion: "1" } };

describe("a watch stream", () => {
  it("fails only with a KubeError, and delivers only named objects", async () => {
    const events = fc.array(fc.oneof(rawNode("n1"), rawPeer("p1"), fc.jsonValue()), {
      minLength: 1,
      maxLength: 3,
    });
    const types = fc.constantFrom("ADDED", "MODIFIED", "DELETED", "BOOKMARK", "ERROR", "x");
    await fc.assert(
      fc.asyncProperty(
        events,
        types,
        fc.nat(),
        mutatedText(['{"type":"ADDED","object":{"metadata":{"name":"a"}}}']),
        async (objects, type, cut, noise) => {
          const lines = objects.map((object) => JSON.stringify({ type, object }));
          const bytes = Buffer.from(`${lines.join("\n")}\n${noise}\n`);
          const at = cut % bytes.length;
          await onlyRejects(watchOf([bytes.subarray(0, at), bytes.subarray(at)]), KubeError);
        },
      ),
      runs(60),
    );
    for (const json of NASTY_JSON) await onlyRejects(watchOf([Buffer.from(`${json}\n`)]), KubeError);
    const deep = `{"type":"ADDED","object":{"metadata":{"name":"a"},"spec":${"[".repeat(50_000)}${"]".repeat(50_000)}}}`;
    await onlyRejects(watchOf([Buffer.from(`${deep}\n`)]), KubeError);
  });

  it("rejects an overlong line, and buffers it compactly even when it arrives byte by byte", () => {
    const longest = MIB;
    const splitter = new LineSplitter(() => {}, longest);
    const held = retainedBytes(() => {
      for (let i = 0; i < longest; i++) splitter.push(Buffer.from([97]));
      return splitter;
    });
    assert.equal(splitter.unfinishedBytes, longest);
    assert.ok(held < 4 * longest, `${held} bytes for a line of ${longest}`);
    assert.throws(() => splitter.push(Buffer.from([97])), ProtocolError);
  });

  it("is split in linear time, however it is chunked", () => {
    const chunksOf = (size: number): Buffer[] => Array.from({ length: size }, () => Buffer.from("x"));
    assertLinearTime(chunksOf, (chunks) => feed(chunks), 20_000);
    const linesOf = (size: number): Buffer[] => [Buffer.from("{}\n".repeat(size))];
    assertLinearTime(linesOf, (chunks) => feed(chunks), 20_000);
  });
});

describe("a response", () => {
  it("with an error status becomes a short StatusError, however long its body is", () => {
    const status = {
      kind: "Status",
      code: 500,
      reason: "x",
      message: "m",
      details: { retryAfterSeconds: 5 },
    };
    const body = fc.oneof(
      mutatedText([JSON.stringify(status), "<html>proxy</html>"]),
      fc.constantFrom(...NASTY_JSON),
      fc.constant(
        JSON.stringify({ ...status, message: "long ".repeat(MIB / 8), reason: "R".repeat(MIB / 8) }),
      ),
    );
    fc.assert(
      fc.property(body, fc.integer({ min: 300, max: 599 }), (text, code) => {
        const answer = { status: code, body: Buffer.from(text), source: "k" };
        const error = statusErrorFromResponse(OPERATION, answer);
        assert.ok(error instanceof StatusError);
        assert.ok(error.message.length < 4_000, `a message of ${error.message.length} characters`);
      }),
      runs(60),
    );
    const long = statusErrorFromEvent(OPERATION, { ...status, message: "x".repeat(MIB) }, "k");
    assert.ok(long.message.length < 4_000, `a message of ${long.message.length} characters`);
  });

  it("to a list is a page of named objects, or is rejected with a ProtocolError", () => {
    const page: fc.Arbitrary<unknown> = fc.oneof(
      fc.jsonValue(),
      fc.record({
        items: fc.oneof(fc.array(fc.oneof(fc.jsonValue(), rawNode("a"))), fc.jsonValue()),
        metadata: fc.record({ resourceVersion: fc.string() }),
      }),
    );
    let read = 0;
    fc.assert(
      fc.property(page, (value) => {
        const found = onlyThrows(() => parseListPage(value, OPERATION), ProtocolError);
        for (const item of found?.items ?? []) assert.equal(typeof item.metadata.name, "string");
        read += found === undefined ? 0 : 1;
      }),
      runs(100, [[VALID_PAGE]]),
    );
    assert.ok(read > 0, "no page could be read, so the property is vacuous");
  });

  it("with an endless body is rejected at the size limit", async () => {
    const limit = MIB;
    const body = new PassThrough({ highWaterMark: 2 * MIB });
    const reading = readBody(body as unknown as IncomingMessage, {
      action: "list nodes",
      maxBytes: limit,
      clock: createFakeClock(),
    });
    reading.catch(() => {});
    for (let i = 0; i < limit / 4; i++) body.write(Buffer.from("abcd"));
    await new Promise((resolve) => setImmediate(resolve));
    body.write(Buffer.alloc(limit));
    await assert.rejects(reading, ProtocolError);
  });

  it("may have any text in its Retry-After and Warning headers", () => {
    fc.assert(
      fc.property(
        mutatedText(["120", "Tue, 01 Dec 2026 15:00:00 GMT", '299 - "a \\"b\\" c", 299 - "d"']),
        (header) => {
          const milliseconds = parseRetryAfter(header, 0);
          assert.ok(milliseconds === undefined || (milliseconds >= 0 && Number.isFinite(milliseconds)));
          for (const text of parseWarnings(header)) assert.ok(text.length <= header.length);
        },
      ),
      runs(100),
    );
    assertLinearTime((size) => '299 a "\\'.repeat(size), parseWarnings, 500);
  });
});

describe("Nodes and Peers", () => {
  it("of any shape are projected to the declared types, without prototype pollution", () => {
    const project = projectNode("topology.kubernetes.io/region");
    fc.assert(
      fc.property(fc.oneof(rawNode("a"), rawPeer("a")), fc.jsonValue(), (raw, status) => {
        const node = project({ ...raw, status });
        const peer = projectPeer(raw);
        for (const text of Object.values(node.metadata.annotations ?? {}))
          assert.equal(typeof text, "string");
        for (const cidr of node.spec?.podCIDRs ?? []) assert.equal(typeof cidr, "string");
        for (const ip of peer.spec?.allowedIPs ?? []) assert.equal(typeof ip, "string");
        assert.equal(({} as Record<string, unknown>).polluted, undefined);
      }),
      runs(100),
    );
  });
});

describe("credentials", () => {
  const good = [
    "apiVersion: v1\nkind: Config\ncurrent-context: c\ncontexts:\n- name: c\n  context: {cluster: k, user: u}\n",
    "clusters:\n- name: k\n  cluster: {server: 'https://10.0.0.1:6443'}\nusers:\n- name: u\n  user: {token: secret-token}\n",
  ].join("");

  it("in a malformed kubeconfig are loaded, or rejected with a ConfigError", () => {
    let used = 0;
    fc.assert(
      fc.property(fc.oneof(mutatedText([good]), fc.constantFrom(...NASTY_JSON, ...NASTY_YAML)), (text) => {
        const config = onlyThrows(
          () => loadClusterConfig({ kubeconfig: "/k" }, { env: {}, readFile: () => text }),
          ConfigError,
        );
        if (config !== undefined) used += 1;
      }),
      runs(80, [[good]]),
    );
    assert.ok(used > 0, "no kubeconfig could be used, so the property is vacuous");
    for (const text of [...NASTY_JSON, ...NASTY_YAML]) {
      onlyThrows(
        () => loadClusterConfig({ kubeconfig: "/k" }, { env: {}, readFile: () => text }),
        ConfigError,
      );
    }
  });

  it("from an exec plugin are loaded, or rejected with a ConfigError", () => {
    const answer = JSON.stringify({
      status: { token: "secret-token", expirationTimestamp: "2030-01-01T00:00:00Z" },
    });
    fc.assert(
      fc.property(fc.oneof(mutatedText([answer]), fc.constantFrom(...NASTY_JSON)), (text) => {
        const user = JSON.stringify({ exec: { command: "printf", args: ["%s", text] } });
        const kubeconfig = good.replace("{token: secret-token}", () => user);
        const host = { env: { PATH: process.env.PATH }, readFile: () => kubeconfig };
        const config = onlyThrows(() => loadKubectlConfig({ kubeconfig: "/k" }, host), ConfigError);
        if (text === answer) assert.equal(config?.credentials().token, "secret-token");
      }),
      runs(80, [[answer]]),
    );
  });

  it("of a pod fail only with a ConfigError or KubeError, even if the token is not a valid header", async () => {
    await fc.assert(
      fc.asyncProperty(
        mutatedText(["token\n", "a\nb", "päss", "\u0000"]),
        fc.constantFrom("10.0.0.1", "fd00::1", "not a host", ""),
        async (token, host) => {
          const env = { KUBERNETES_SERVICE_HOST: host, KUBERNETES_SERVICE_PORT: "1" };
          const readFile = (path: string): string => (path.endsWith("ca.crt") ? "no PEM" : token);
          onlyThrows(() => loadClusterConfig({}, { env, readFile }), ConfigError);
          const config = {
            server: "http://127.0.0.1:1",
            source: "test",
            credentials: () => ({ token: token.trim() }),
          };
          const client = createKubeClient({ config });
          await onlyRejects(client.get(NODES, "a"), KubeError);
          client.close();
        },
      ),
      runs(20),
    );
  });
});

async function watchOf(chunks: readonly Buffer[]): Promise<void> {
  const body = new PassThrough();
  const done = readWatch(body as unknown as IncomingMessage, {
    ...WATCH,
    clock: createFakeClock(),
    onEvent: ({ type, object }) => assert.ok(type === "BOOKMARK" || typeof object.metadata.name === "string"),
  });
  done.catch(() => {});
  for (const chunk of chunks) body.write(chunk);
  body.end();
  await done;
}

function feed(chunks: readonly Buffer[]): void {
  const splitter = new LineSplitter(() => {});
  for (const chunk of chunks) splitter.push(chunk);
  splitter.push(Buffer.from("\n"));
}
