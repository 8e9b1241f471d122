import { createServer, request } from "node:http";
import type { AddressInfo } from "node:net";
import type { TestCluster } from "./clusters.ts";

/**
 * Starts a proxy that serves several clusters at one address and routes by bearer token.
 *
 * @param clusters by token. The map is read for each request, and an unknown token gets 502.
 *
 * @param beforeResponse delays each response until it resolves
 */
export async function proxyByToken(
  clusters: ReadonlyMap<string, TestCluster>,
  beforeResponse: (method: string | undefined) => Promise<void> = async () => {},
) {
  const server = createServer((incoming, response) => {
    const cluster = clusters.get(incoming.headers.authorization?.replace("Bearer ", "") ?? "");
    if (cluster === undefined) {
      response.writeHead(502).end();
      return;
    }
    const { method, headers } = incoming;
    const forwarded = request(
      new URL(incoming.url ?? "/", cluster.api.url),
      { method, headers },
      async (upstream) => {
        await beforeResponse(method);
        response.writeHead(upstream.statusCode ?? 502, upstream.headers);
        response.flushHeaders();
        upstream.pipe(response);
      },
    );
    forwarded.on("error", () => response.destroy());
    response.on("close", () => forwarded.destroy());
    incoming.pipe(forwarded);
  });
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  const { port } = server.address() as AddressInfo;
  return {
    url: `http://127.0.0.1:${port}`,
    close() {
      server.close();
      server.closeAllConnections();
    },
  };
}
