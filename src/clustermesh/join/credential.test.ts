import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { OTHER_CA } from "../../kube/certificates.test-kit.ts";
import { clientHarness } from "../../kube/client/client.test-kit.ts";
import { sendJson, sendStatus } from "../../kube/client/scripted-server.test-kit.ts";
import { issueKubeconfig } from "./credential.ts";

describe("a new token, if the hub uses another address", () => {
  const { serve, connect } = clientHarness();

  async function issue({ plain = false, ...overrides }) {
    const api = await serve(({ method }, response) => {
      const status = { token: "new", expirationTimestamp: "2999-01-01T00:00:00Z" };
      if (method === "POST") sendJson(response, 201, { metadata: { name: "hub" }, status });
      else sendStatus(response, 404, "NotFound", "");
    });
    const other = await serve((_, response) => sendJson(response, 200, { metadata: {}, items: [] }), {
      plain,
    });
    const client = connect(api);
    const member = { name: "b", client, config: { ...client.config, ...overrides }, server: other.url };
    const note = await issueKubeconfig(member, { account: "hub", namespace: "n", verify: true }).then(
      (issued) => issued.note,
      String,
    );
    return { note, received: other.requests.map(({ headers }) => headers.authorization) };
  }

  it("is tried at a host that the CA vouches for", async () => {
    const { note, received } = await issue({});
    assert.deepEqual(received, ["Bearer new"]);
    assert.doesNotMatch(note, /WARNING/);
  });

  it("is not sent to a host whose certificate is not checked", async () => {
    for (const overrides of [{ insecureSkipTlsVerify: true }, { plain: true }]) {
      const { note, received } = await issue(overrides);
      assert.deepEqual(received, []);
      assert.match(note, /untested, because no certificate is checked/);
    }
  });

  it("is not sent to a host with another CA", async () => {
    const { note, received } = await issue({ credentials: () => ({ ca: OTHER_CA }) });
    assert.deepEqual(received, []);
    assert.match(note, /the Secret is unchanged.*--verify=false/);
  });
});
