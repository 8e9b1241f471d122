/** An authenticating proxy in front of an API server, like Rancher's, with a certificate from its own CA. */
import { once } from "node:events";
import https from "node:https";
import type { AddressInfo } from "node:net";
import { SERVER } from "../../../../src/kube/certificates.test-kit.ts";
import type { ClusterConfig } from "../../../../src/kube/index.ts";

export const GATEWAY_TOKEN = "gateway-token";

/** Forwards requests with `GATEWAY_TOKEN` as the user of `config`. Other tokens pass only if `passesTokens`. */
export async function startGateway(config: ClusterConfig) {
  const { ca, certificate: cert, key } = config.credentials();
  const gateway = { passesTokens: false };
  const server = https.createServer({ cert: SERVER.certificate, key: SERVER.key }, (request, response) => {
    const { host: _, authorization, ...headers } = request.headers;
    const isOwn = authorization === `Bearer ${GATEWAY_TOKEN}`;
    if (!isOwn && !gateway.passesTokens) return void response.writeHead(401).end();
    const identity = isOwn ? { cert, key, headers } : { headers: { ...headers, authorization } };
    const options = { method: request.method, ca, agent: false, ...identity };
    const forwarded = https.request(`${config.server}${request.url}`, options, (upstream) => {
      upstream.pipe(response.writeHead(upstream.statusCode ?? 502, upstream.headers));
    });
    request.pipe(forwarded.on("error", () => response.destroy()));
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  return Object.assign(gateway, {
    url: `https://127.0.0.1:${(server.address() as AddressInfo).port}`,
    close: () => server.close().closeAllConnections(),
  });
}
