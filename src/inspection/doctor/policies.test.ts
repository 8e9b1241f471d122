import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { describe, it } from "node:test";
import { createKubeClient } from "../../kube/index.ts";
import { readPolicies } from "./policies.ts";

/** @param lists the items by resource. Other resources are forbidden. */
async function readFrom(lists: Readonly<Record<string, readonly object[]>>) {
  const server = createServer(({ url = "" }, response) => {
    const items = lists[/(\w+)(\?|$)/.exec(url)?.[1] ?? ""];
    response.writeHead(items ? 200 : 403, { "content-type": "application/json" });
    response.end(
      JSON.stringify(
        items
          ? { metadata: { resourceVersion: "1" }, items }
          : { kind: "Status", code: 403, reason: "Forbidden" },
      ),
    );
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const client = createKubeClient({ config: { server: url, source: "test", credentials: () => ({}) } });
  return readPolicies(client, []).finally(() => {
    client.close();
    server.close();
  });
}

describe("readPolicies", () => {
  const networkpolicies = [{ metadata: { name: "deny", namespace: "shop" } }];

  it("tells a cluster without policies from one without an enforcer", async () => {
    assert.equal(await readFrom({ networkpolicies: [] }), "none");
    assert.deepEqual(await readFrom({ networkpolicies, daemonsets: [] }), {
      example: "shop/deny",
      enforcers: [],
    });
  });

  it("does not fail or guess if the user may not list policies or DaemonSets", async () => {
    assert.equal(await readFrom({}), undefined);
    assert.deepEqual(await readFrom({ networkpolicies }), { example: "shop/deny", enforcers: undefined });
  });
});
