/** Runs the client's contract suite against a real kube-apiserver. */
import { after, before, describe } from "node:test";
import { kubeContract, type ServerUnderTest } from "../contract/suite.ts";
import { NodeReaders } from "./node-readers.ts";
import { configOf, type RealServer, startServer } from "./servers.ts";

describe("kube-apiserver", () => {
  let server: RealServer | undefined;
  let readers: NodeReaders | undefined;
  before(async () => {
    server = await startServer();
    readers = new NodeReaders(server);
    console.log(`# ${server.version}`);
  });
  after(() => server?.close());

  kubeContract("kube-apiserver", async () => {
    if (server === undefined || readers === undefined) throw new Error("the server did not start");
    return underTest(server, readers);
  });
});

/** All groups share one server, because each uses only its own objects. */
function underTest(server: RealServer, readers: NodeReaders): ServerUnderTest {
  const { cluster } = server;
  return {
    config: configOf(server),
    stop: () => cluster.kill(),
    start: () => cluster.start(),
    async expire() {
      await cluster.compact();
      await cluster.kill();
      await cluster.start();
    },
    issueToken: () => readers.issue(),
    revokeToken: (token) => readers.revoke(token),
    close: async () => {},
  };
}
