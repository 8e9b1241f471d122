/** `kgctl service`, `doctor` and `clustermesh status` on what the controller writes. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { createServer, request } from "node:http";
import type { AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, describe, it } from "node:test";
import { capturedIo } from "../../../../src/cli/framework/io.test-kit.ts";
import { runKgctl } from "../../../../src/cli/kgctl/index.ts";
import { fastClock, kubeconfigOf, type TestCluster } from "../clusters.ts";
import { put, untilEqual, useServicesFixture } from "./fixture.ts";
import { HTTP, serviceObject, sliceObject } from "./objects.ts";

describe("kgctl with a running controller", () => {
  const { startClusterset, run } = useServicesFixture();
  const folder = mkdtempSync(join(tmpdir(), "kilomesh-kgctl-"));
  after(() => rmSync(folder, { recursive: true }));

  /** Returns both output streams, followed by the exit code. */
  async function kgctl(cluster: TestCluster, line: string): Promise<string> {
    // kgctl sends no token over plain HTTP, so a proxy adds it, as `kubectl proxy` would.
    const proxy = createServer((incoming, response) => {
      const headers = { ...incoming.headers, authorization: "Bearer first" };
      const forwarded = request(
        `${cluster.api.url}${incoming.url}`,
        { method: incoming.method, headers },
        (upstream) => upstream.pipe(response.writeHead(upstream.statusCode ?? 502, upstream.headers)),
      );
      incoming.pipe(forwarded);
    });
    await once(proxy.listen(0, "127.0.0.1"), "listening");
    const url = `http://127.0.0.1:${(proxy.address() as AddressInfo).port}`;
    const kubeconfig = join(folder, "config");
    writeFileSync(kubeconfig, kubeconfigOf(cluster, "").replace(cluster.api.url, url));
    const { io, output } = capturedIo();
    const code = await runKgctl([...line.split(" "), `--kubeconfig=${kubeconfig}`], io).finally(() =>
      proxy.close(),
    );
    return `${output.all}exit ${code}`;
  }

  it("exports from two clusters, reports their problems, and unexports", async () => {
    const { hub, b, c } = await startClusterset();
    run(hub);
    put(b, serviceObject("web"), sliceObject("web", [`10.${b.number}.1.1`]));
    assert.match(await kgctl(b, "service export web -n shop"), / b=1 +Ready\n.*exit 0$/s);

    const ports = [{ ...HTTP, port: 81 }];
    put(c, serviceObject("web", { ports }), sliceObject("web", [`10.${c.number}.1.1`, "192.0.2.1"], ports));
    assert.match(
      await kgctl(c, "service export web -n shop"),
      / b=1,c=\d +Conflict\n\nshop\/web: PortConflict: .*\nshop\/web: EndpointsNotAllowed: .*exit 0$/s,
    );
    assert.match(
      await kgctl(c, "doctor"),
      /warning service-conflict: .*warning service-endpoints-left-out: /s,
    );

    assert.match(await kgctl(c, "service unexport web -n shop"), /is still exported by b\.\nexit 0$/);
    assert.match(await kgctl(b, "service unexport web -n shop"), /No cluster exports it now.*\nexit 0$/);
  });

  it("shows the cluster in which the controller lacks a permission", async () => {
    const { hub, c } = await startClusterset();
    c.forbidden.add("list serviceimports").add("watch serviceimports");
    run(hub, { clock: fastClock(5) });
    const reasons = () =>
      hub
        .mesh("m")
        ?.status?.clusters?.map(
          ({ conditions }) => conditions?.find(({ type }) => type === "ServicesReady")?.reason,
        );
    await untilEqual("the reasons", reasons, ["ServicesSynced", "ServicesSynced", "ServicesForbidden"]);
    assert.match(
      await kgctl(hub, "clustermesh status"),
      /\nServices:\n {2}a: ready\n {2}b: ready\n {2}c: NOT READY.*\(ServicesForbidden\).*exit 1$/s,
    );
    assert.match(await kgctl(hub, "doctor"), /error services-not-ready: .*\n {2}Cause: cluster c: /);
  });
});
