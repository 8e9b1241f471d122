/** Revoked, rotated and underprivileged tokens. */
import assert from "node:assert/strict";
import { after, before, describe, it } from "node:test";
import { createReflector, NODES, PEERS, StatusError } from "../../../../src/kube/index.ts";
import { eventually, type Fixture, openFixture } from "./fixture.ts";
import type { ServerUnderTest } from "./suite.ts";

export function credentialContract(name: string, open: () => Promise<ServerUnderTest>): void {
  describe(`${name}: credentials`, () => {
    let fixture: Fixture;
    before(async () => {
      fixture = await openFixture(open);
    });
    after(() => fixture.close());

    it("accepts a token until it is revoked, then explains the 401", async () => {
      const token = await fixture.server.issueToken();
      const client = withToken(() => token);
      await client.list(NODES, { limit: 1 });
      await fixture.server.revokeToken(token);
      await assertRejected(
        client.list(NODES, { limit: 1 }),
        401,
        /cannot list nodes: 401 .*valid and has not expired/,
      );
    });

    it("names the missing permission in a 403", async () => {
      const token = await fixture.server.issueToken();
      const client = withToken(() => token);
      await assertRejected(
        client.list(PEERS),
        403,
        /cannot list peers: 403 .*apiGroups \["kilo\.squat\.ai"\], resources \["peers"\], verbs \["list"\]/,
      );
      await fixture.createNodes("a");
      const patch = client.patch(NODES, fixture.name("a"), {}, { kind: "merge" });
      await assertRejected(patch, 403, /resources \["nodes"\], verbs \["patch"\]/);
    });

    it("a running reflector picks up a rotated token", async () => {
      let token = await fixture.server.issueToken();
      const reflector = createReflector({
        client: withToken(() => token),
        resource: NODES,
        labelSelector: fixture.labelSelector,
        project: (node) => ({ name: node.metadata.name }),
      });
      reflector.start();
      try {
        await eventually("live", () => reflector.live);
        const old = token;
        token = await fixture.server.issueToken();
        await fixture.server.revokeToken(old);
        await fixture.server.stop();
        await eventually("not live", () => !reflector.live);
        await fixture.server.start();
        await eventually("live again", () => reflector.live);
        await fixture.createNodes("b");
        await eventually("the new node", () => reflector.items().has(fixture.name("b")));
      } finally {
        await reflector.stop();
      }
    });

    const withToken = (token: () => string) => {
      const { ca } = fixture.server.config.credentials();
      return fixture.connect({ credentials: () => ({ ca, token: token() }) });
    };
  });
}

async function assertRejected(call: Promise<unknown>, status: number, message: RegExp): Promise<void> {
  await assert.rejects(call, (error) => {
    assert.ok(error instanceof StatusError, String(error));
    assert.equal(error.status, status, error.message);
    assert.match(error.message, message);
    return true;
  });
}
