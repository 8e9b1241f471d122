/** Servers that misbehave. test/integration/meshmesh/trust.test.ts probes a real etcd. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { createSecureServer, type ServerHttp2Stream } from "node:http2";
import { type AddressInfo, createServer, type Server, type Socket } from "node:net";
import { before, describe, it, type TestContext } from "node:test";
import fc from "fast-check";
import { createFakeClock } from "../../runtime/fake-clock.test-kit.ts";
import { certificatesOf, createCa, recordOf, until } from "../trust/trust.test-kit.ts";
import { decodeValue, ResponseError } from "./etcd.ts";
import { probeLink } from "./probe.ts";

const frame = (message: Uint8Array) => Buffer.from([0, 0, 0, 0, message.length, ...message]);

describe("probing a link", () => {
  let tls: Awaited<ReturnType<typeof certificatesOf>>;
  before(async () => {
    tls = await certificatesOf(await createCa());
  });

  async function probe(t: TestContext, server: Server, signal?: AbortSignal) {
    const sockets: Socket[] = [];
    server.on("connection", (socket) => sockets.push(socket));
    await once(server.listen(0, "127.0.0.1"), "listening");
    t.after(() => server.close());
    const endpoint = { address: "localhost", ips: [], port: (server.address() as AddressInfo).port };
    const clock = createFakeClock();
    const link = probeLink(
      {
        record: recordOf("b", tls, { endpoint }),
        credentials: { kind: "shared", files: tls.remote, revision: "" },
      },
      { domain: "mesh.cilium.io", clock, signal },
    );
    const result = async () => {
      const outcome = await link;
      await until(() => sockets.every((socket) => socket.destroyed));
      assert.deepEqual(clock.waiting, []);
      return outcome.ok ? "ok" : `${outcome.failedAt}: ${outcome.reason}`;
    };
    return { clock, result };
  }

  const serve = (onStream: (stream: ServerHttp2Stream) => void) =>
    createSecureServer({ cert: tls.server.certificate, key: tls.server.key }).on("stream", (stream) =>
      onStream(stream.on("error", () => {})),
    );

  it("gives up on a server that never completes the handshake", async (t) => {
    const server = createServer();
    const { clock, result } = await probe(t, server);
    const [socket] = await once(server, "connection");
    await once(socket, "data");
    await clock.advance(10_000);
    assert.equal(await result(), "tls: the TLS handshake failed (ETIMEDOUT)");
  });

  it("gives up on a server that never answers, on timeout or abort", async (t) => {
    for (const abort of [undefined, new AbortController()]) {
      const server = serve(() => {});
      const { clock, result } = await probe(t, server, abort?.signal);
      const [stream] = await once(server, "stream");
      // The reply shows that the client has received the server's settings.
      await new Promise((resolve) => stream.session.ping(resolve));
      if (abort) abort.abort();
      else await clock.advance(10_000);
      assert.match(await result(), abort ? /^authorization/ : /^authorization: .*ETIMEDOUT/);
    }
  });

  it("stops reading an endless response", async (t) => {
    const server = serve((stream) => {
      const write = () => stream.destroyed || stream.write(Buffer.alloc(8_192), () => setImmediate(write));
      stream.respond({ ":status": 200 });
      write();
    });
    assert.equal(await (await probe(t, server)).result(), "cluster-config: the response is too large");
  });

  it("recognises other servers, and repeats none of their text", async (t) => {
    const answer = async (headers: object) =>
      (
        await probe(
          t,
          serve((stream) => stream.respond({ ...headers }, { endStream: true })),
        )
      ).result();
    assert.match(await answer({ ":status": 404 }), /does not speak gRPC$/);
    assert.equal(
      await answer({ "grpc-status": "14", "grpc-message": "anything" }),
      "authorization: etcd failed the request with gRPC status 14",
    );
    assert.equal(await answer({ "grpc-status": "0" }), "cluster-config: the response is malformed");
  });
});

describe("decoding a Range response", () => {
  it("finds the value among other fields", () => {
    const pair = [0x0a, 1, 0x6b, 0x10, 0x81, 0x01, 0x2a, 2, 0x7b, 0x7d];
    assert.equal(
      String(decodeValue(frame(Buffer.from([0x0a, 0, 0x12, pair.length, ...pair, 0x20, 1])))),
      "{}",
    );
    assert.equal(decodeValue(frame(Buffer.from([0x0a, 0]))), undefined);
  });

  it("returns a part of any input, or reports that it is malformed", () => {
    const byte = fc.oneof(fc.constantFrom(0x12, 0x2a, 0x10, 0xff), fc.nat(12), fc.nat(255));
    const decodes = (bytes: number[]) => {
      try {
        return (decodeValue(frame(Buffer.from(bytes)))?.length ?? 0) <= bytes.length;
      } catch (error) {
        return error instanceof ResponseError;
      }
    };
    fc.assert(fc.property(fc.array(byte, { maxLength: 64 }), decodes), { numRuns: 2_000 });
  });
});
