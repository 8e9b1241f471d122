/** A proxy as some companies have before all of their clusters: one address, and who asks decides which cluster answers. */
import { createServer, request } from "node:http";
import type { AddressInfo } from "node:net";
import type { TestCluster } from "./clusters.ts";

/** @param clusters by token, as they are when somebody asks; who is missing is away @param mayAnswer each answer waits for it */
export async function proxyByToken(
  clusters: ReadonlyMap<string, TestCluster>,
  mayAnswer: (method: string | undefined) => Promise<void> = async () => {},
) {
  const server = createServer((asked, answer) => {
    const cluster = clusters.get(asked.headers.authorization?.replace("Bearer ", "") ?? "");
    if (cluster === undefined) {
      answer.writeHead(502).end();
      return;
    }
    const { method, headers } = asked;
    const forwarded = request(
      new URL(asked.url ?? "/", cluster.api.url),
      { method, headers },
      async (found) => {
        await mayAnswer(method);
        answer.writeHead(found.statusCode ?? 502, found.headers);
        answer.flushHeaders();
        found.pipe(answer);
      },
    );
    forwarded.on("error", () => answer.destroy());
    answer.on("close", () => forwarded.destroy());
    asked.pipe(forwarded);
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
