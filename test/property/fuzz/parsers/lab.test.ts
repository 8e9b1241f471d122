/** Fuzzes requests to the embedded API server, and the files and program output that the lab parses. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { request as httpRequest } from "node:http";
import { describe, it } from "node:test";
import fc from "fast-check";
import { projectNode } from "../../../../src/api/index.ts";
import { startApiServer } from "../../../../src/lab/control-plane/fake/index.ts";
import { jsonPath } from "../../../../src/lab/control-plane/fake/output/json-path.ts";
import { diagramOf } from "../../../../src/lab/demo/terminal/diagram.ts";
import { LabError } from "../../../../src/lab/errors.ts";
import { readPeerConfiguration } from "../../../../src/lab/hosts/peers/configuration.ts";
import { decodeQuery, encodeResponse } from "../../../../src/lab/network/dns/message.ts";
import { readPing } from "../../../../src/lab/probes/prober/path-probe.ts";
import { readRequest, readResponse } from "../../../../src/lab/probes/prober/protocol.ts";
import { readStream } from "../../../../src/lab/probes/stream-result.ts";
import { readScenarioFile } from "../../../../src/lab/scenario/file/read.ts";
import { mutatedBytes, mutatedText, NASTY_JSON, NASTY_YAML } from "../generators/mutations.ts";
import { rawNode, rawPeer } from "../generators/objects.ts";
import { runs } from "../runs.ts";
import { assertLinearTime, onlyThrowsAnyLength } from "./assertions.ts";

const DISCOVERED = JSON.stringify({ AAAA: { IP: "203.0.113.1", Port: 1 } });

const MAX_BODY_BYTES = 500_000;

const PATHS = [
  "/api/v1/nodes",
  "/api/v1/nodes/a",
  "/api/v1/nodes/a/status",
  "/api/v1/namespaces/default/secrets/b",
  "/apis/kilo.squat.ai/v1alpha1/peers",
  "/apis/coordination.k8s.io/v1/namespaces/kube-system/leases/x",
  "/openapi/v3",
  "/lab/stats",
  "/version",
];
const QUERIES = [
  "labelSelector=a%3Db,c+in+(d,e),!f",
  "labelSelector=toString",
  "fieldSelector=metadata.name%3Da",
  "fieldSelector=metadata.__proto__%3Da",
  "limit=2&continue=eyJyZXZpc2lvbiI6MSwiYWZ0ZXIiOiJhIn0",
  "resourceVersion=1&resourceVersionMatch=Exact",
  "fieldManager=x&dryRun=All&fieldValidation=Strict&force=true",
];
const TYPES = [
  "application/json",
  "application/yaml",
  "application/merge-patch+json",
  "application/json-patch+json",
  "application/strategic-merge-patch+json",
  "application/apply-patch+yaml",
];
const BODIES = [
  '{"apiVersion":"v1","kind":"Node","metadata":{"name":"a","labels":{"x":"y"}},"spec":{"podCIDR":"10.0.0.0/24"}}',
  '[{"op":"add","path":"/__proto__/polluted","value":true},{"op":"replace","path":"/metadata/labels","value":{}}]',
  '[{"op":"copy","from":"/metadata/toString","path":"/spec/x"},{"op":"test","path":"/spec/taints/0","value":1}]',
  '[{"op":"move","from":"","path":"/spec"},{"op":"remove","path":"/metadata"}]',
  '{"metadata":{"__proto__":{"polluted":true},"annotations":{"a":null}},"constructor":{"prototype":{"polluted":true}}}',
  '{"spec":{"$patch":"replace","taints":[{"key":"k","$patch":"delete"}],"$deleteFromPrimitiveList/podCIDRs":["a"]}}',
];

/** Every body with every content type, as a patch of an existing Node. */
const EVERY_PATCH: [RawRequest][] = [...BODIES, ...NASTY_JSON, ...NASTY_YAML].flatMap((body) => {
  return TYPES.map((type): [RawRequest] => [
    { method: "PATCH", path: "/api/v1/nodes/a", query: "fieldManager=x", type, body },
  ]);
});

describe("the embedded API server", () => {
  it("never responds with a 5xx status or pollutes Object.prototype", async () => {
    const node = {
      apiVersion: "v1",
      kind: "Node",
      metadata: { name: "a" },
      spec: { taints: [{ key: "k", effect: "NoSchedule" }] },
    };
    const server = await startApiServer({ objects: [node], maxBody: MAX_BODY_BYTES });
    const body = fc.oneof(
      mutatedText(BODIES),
      fc.constantFrom(...NASTY_JSON, "a: &a [*a]", "x".repeat(2 * MAX_BODY_BYTES)),
      fc
        .oneof(rawNode("a"), rawPeer("p"))
        .map((object) => JSON.stringify({ apiVersion: "v1", kind: "Node", ...object })),
      fc.json(),
    );
    const requests = fc.record({
      method: fc.constantFrom("GET", "POST", "PUT", "PATCH", "DELETE", "HEAD", "OPTIONS"),
      path: fc.oneof(fc.constantFrom(...PATHS), mutatedText(PATHS)),
      query: fc.oneof(fc.constantFrom("", ...QUERIES), mutatedText(QUERIES)),
      type: fc.constantFrom(...TYPES),
      body,
    });
    try {
      await fc.assert(
        fc.asyncProperty(requests, async (request) => {
          const { status, text } = await send(server.url, request);
          assert.ok(status >= 200 && status < 500, `${status} ${text.slice(0, 300)}`);
          assert.equal(({} as Record<string, unknown>).polluted, undefined, "Object.prototype was changed");
        }),
        runs(100, EVERY_PATCH),
      );
      const alive = await send(server.url, {
        method: "GET",
        path: "/api/v1/nodes",
        query: "",
        type: "application/json",
        body: "",
      });
      assert.equal(alive.status, 200);
    } finally {
      await server.close();
    }
  });

  it("does not treat inherited JavaScript properties as labels", async () => {
    const server = await startApiServer({
      objects: [{ apiVersion: "v1", kind: "Node", metadata: { name: "a" } }],
    });
    try {
      const query = "labelSelector=toString";
      const { text } = await send(server.url, {
        method: "GET",
        path: "/api/v1/nodes",
        query,
        type: "",
        body: "",
      });
      assert.deepEqual(JSON.parse(text).items, []);
    } finally {
      await server.close();
    }
  });

  it("evaluates any printer column path without throwing", () => {
    fc.assert(
      fc.property(
        mutatedText(['.status.conditions[?(@.type=="Ready")].status', ".spec.a\\.b[0]", "[*]['x']"]),
        fc.jsonValue(),
        (path, value) => {
          for (const found of jsonPath(value as never, path)) assert.notEqual(typeof found, "function");
        },
      ),
      runs(100),
    );
  });
});

describe("the lab's DNS server", () => {
  it("parses or ignores any query, and responds within the size limit", () => {
    const question = Buffer.from("123401000001000000000000016103636f6d0000010001", "hex");
    fc.assert(
      fc.property(
        mutatedBytes([Uint8Array.from(question)]),
        fc.array(fc.ipV4(), { maxLength: 40 }),
        (message, addresses) => {
          const query = decodeQuery(message);
          if (query === undefined) return;
          const answer = encodeResponse(query, 0, addresses, 512);
          assert.ok(answer.length <= Math.max(512, 12 + query.bytes.length));
        },
      ),
      runs(100),
    );
    assert.equal(decodeQuery(Uint8Array.from(question))?.name, "a.com");
  });
});

describe("the lab's mesh diagram", () => {
  it("is drawn whatever the annotations contain", () => {
    fc.assert(
      fc.property(
        fc.array(fc.oneof(rawNode("a"), rawNode("b")), { maxLength: 2 }),
        mutatedText([DISCOVERED, "null"]),
        (nodes, text) => {
          const objects = nodes.map(projectNode("topology.kubernetes.io/region")).map((node) => {
            const annotations = { ...node.metadata.annotations, "kilo.squat.ai/discovered-endpoints": text };
            return { apiVersion: "v1", kind: "Node", ...node, metadata: { ...node.metadata, annotations } };
          });
          diagramOf(objects as never, "10.4.0.0/16");
        },
      ),
      runs(60),
    );
  });
});

describe("the lab's parsers", () => {
  const scenario = readFileSync("docs/examples/lab/leader-dies.yaml", "utf8");

  it("reject a malformed scenario file only with a LabError", () => {
    fc.assert(
      fc.property(mutatedText([scenario]), (text) => {
        onlyThrowsAnyLength(() => readScenarioFile("x", text, () => []), LabError);
      }),
      runs(40, [[scenario]]),
    );
    for (const text of [...NASTY_JSON, ...NASTY_YAML])
      onlyThrowsAnyLength(() => readScenarioFile("x", text, () => []), LabError);
  });

  it("accept malformed program output and run in linear time", () => {
    const ping = "64 bytes from 10.0.0.1: icmp_seq=1 ttl=64 time=0.05 ms";
    const fping =
      "[1700000000.1] 10.0.0.1 : [0], 64 bytes, 0.05 ms (0.05 avg, 0% loss)\n10.0.0.1 : xmt/rcv/%loss = 1/1/0%";
    const window = { start: 1.7e12, end: 1.7e12 + 200, interrupted: 1.7e12 + 500 };
    const timing = { interval: 10, timeout: 3000, maxPause: 1000 };
    const conf =
      "[Interface]\nAddress = 10.5.0.1/32\nMTU = 1420\n[Peer]\nPublicKey = x\nAllowedIPs = 10.0.0.0/8, fd00::/8";
    fc.assert(
      fc.property(
        mutatedText([ping, "From 10.0.0.9 icmp_seq=1 Frag needed"]),
        mutatedText([fping]),
        mutatedText([conf]),
        (pinged, streamed, configured) => {
          readPing(pinged);
          readStream(streamed, window, timing);
          readPeerConfiguration(configured, undefined);
        },
      ),
      runs(100),
    );
    assertLinearTime(
      (size) => "AllowedIPs = 10.0.0.0/8\n".repeat(size),
      (text) => readPeerConfiguration(text, undefined),
      500,
    );
    assertLinearTime(
      (size) => `${fping}\n`.repeat(size),
      (text) => readStream(text, window, timing),
      500,
    );
  });

  it("return a valid prober message or nothing", () => {
    const request = JSON.stringify({ id: 1, kind: "pings", to: "10.0.0.1", mtu: 1420, timeout: 100 });
    const answer = JSON.stringify({ id: 1, kind: "http", status: 200, body: "x" });
    fc.assert(
      fc.property(mutatedText([request, answer]), (line) => {
        for (const message of [readRequest(line), readResponse(line)]) {
          assert.ok(message === undefined || Number.isSafeInteger(message.id));
        }
      }),
      runs(100),
    );
    assert.equal(readRequest(request)?.kind, "pings");
    assert.equal(readResponse(answer)?.kind, "http");
    for (const line of NASTY_JSON) assert.equal(readRequest(line), undefined);
  });
});

interface RawRequest {
  readonly method: string;
  readonly path: string;
  readonly query: string;
  readonly type: string;
  readonly body: string;
}

/** Sends a request, replacing the characters that are not allowed in a request line. */
function send(
  url: string,
  { method, path, query, type, body }: RawRequest,
): Promise<{ status: number; text: string }> {
  const target = `/${path}?${query}`
    .replace(/^\/\//, "/")
    .replaceAll(/[^\x21-\xff]/g, "%")
    .slice(0, 8_000);
  const isBodiless = method === "GET" || method === "HEAD";
  return new Promise((resolve, reject) => {
    const headers = type === "" ? {} : { "content-type": type };
    const sent = httpRequest(url, { method, path: target, headers, agent: false }, (response) => {
      let text = "";
      response.setEncoding("utf8");
      response.on("data", (part: string) => {
        text += part;
        // A watch would never end.
        if (/[?&]watch=/.test(target)) response.destroy();
      });
      response.on("close", () => resolve({ status: response.statusCode ?? 0, text }));
    });
    sent.on("error", (error: NodeJS.ErrnoException) => {
      // The server may close the connection before an oversized body is fully sent.
      if (body.length > MAX_BODY_BYTES) resolve({ status: 413, text: "" });
      else reject(error);
    });
    sent.end(isBodiless ? undefined : body);
  });
}
