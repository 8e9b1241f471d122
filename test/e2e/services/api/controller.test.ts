/** The built controller, with its own permissions, against the defaulting and validation of kube-apiserver. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { after, before, describe, it } from "node:test";
import { load } from "js-yaml";
import {
  CLUSTER_MESH_CRD,
  CLUSTER_MESHES,
  derivedServiceName,
  ENDPOINT_SLICES,
  SERVICE_EXPORTS,
  SERVICE_IMPORTS,
  SERVICE_LABELS,
  SERVICES,
  type ServiceExportObject,
  type ServiceImportObject,
  type ServiceObject,
} from "../../../../src/clustermesh/index.ts";
import { CUSTOM_RESOURCE_DEFINITIONS, type Resource } from "../../../../src/kube/index.ts";
import {
  conditionOf,
  exportObject,
  HTTP,
  NAMESPACE as namespace,
  serviceObject,
  sliceObject,
} from "../../../integration/clustermesh/services/objects.ts";
import { type RunningProgram, startKg } from "../../../integration/kube/real/kg-process.ts";
import { release } from "../../release/compatibility/released.ts";
import { eventually, MESH, type RealClusterset, type RealMember, startRealClusterset } from "./clusterset.ts";

describe("Services across an IPv4, a dual-stack and an IPv6 cluster", () => {
  let clusterset: RealClusterset<"v4" | "dual" | "v6">;
  let v4: RealMember;
  let dual: RealMember;
  let v6: RealMember;
  let all: readonly RealMember[];
  let controller: RunningProgram;
  before(async () => {
    clusterset = await startRealClusterset({ v4: ["IPv4"], dual: ["IPv4", "IPv6"], v6: ["IPv6"] });
    ({ v4, dual, v6 } = clusterset.members);
    all = [v4, dual, v6];
    controller = startController();
  });
  after(async () => {
    await controller?.stop();
    await clusterset?.stop();
  });

  it("gives a dual-stack export a ClusterSetIP in each family that a cluster has", async () => {
    await dual.apply(
      serviceObject("both", { ipFamilyPolicy: "RequireDualStack" }),
      sliceObject("both", ["10.2.1.1"]),
      sliceObject("both", ["fd00:2::1"]),
      exportObject("both"),
    );
    await untilImport(v4, "both", "True Ready IPv4");
    await untilImport(dual, "both", "True Ready IPv4,IPv6");
    await untilImport(v6, "both", "True Ready IPv6");
    await dual.untilEndpoints(["dual 10.2.1.1", "dual fd00:2::1"], "both");
  });

  it("reports a family that a cluster lacks, and keeps ClusterSetIPs when the families change", async () => {
    const families = (ipFamilyPolicy: string) => dual.apply(serviceObject("web", { ipFamilyPolicy }));
    await families("SingleStack");
    await dual.apply(sliceObject("web", ["10.2.1.2"]), exportObject("web"));
    for (const member of [v4, dual]) await untilImport(member, "web", "True Ready IPv4");
    await untilImport(v6, "web", "False IPFamilyNotSupported ");
    const before = await primaryIPs("web");

    await families("RequireDualStack");
    await untilImport(dual, "web", "True Ready IPv4,IPv6");
    await untilImport(v6, "web", "True Ready IPv6");
    await families("SingleStack");
    await untilImport(dual, "web", "True Ready IPv4");
    assert.deepEqual(await primaryIPs("web"), before);
  });

  it("imports an IPv6 export into a cluster whose primary family is IPv4", async () => {
    await v6.apply(serviceObject("six"), sliceObject("six", ["fd00:3::1"]), exportObject("six"));
    await untilImport(dual, "six", "True Ready IPv6");
    await dual.untilEndpoints(["v6 fd00:3::1"], "six");
  });

  it("follows changes of ports, affinity and traffic policy, and keeps the ClusterSetIP", async () => {
    const before = await primaryIPs("web");
    const dns = { name: "dns", protocol: "UDP", port: 53 };
    for (const spec of [
      {
        ports: [dns, { ...HTTP, appProtocol: "http" }],
        sessionAffinity: "ClientIP",
        sessionAffinityConfig: { clientIP: { timeoutSeconds: 60 } },
      },
      {
        ports: [{ protocol: "TCP", port: 81 }],
        internalTrafficPolicy: "Local",
      },
      { ports: [HTTP] },
    ]) {
      await dual.apply(serviceObject("web", spec));
      const exported = sharedFields(
        await dual.client.get(SERVICES as Resource<ServiceObject>, "web", { namespace }),
      );
      await eventually(
        "the derived Service",
        async () => sharedFields(await derivedServiceOf(v4, "web")),
        exported,
      );
      await eventually("the import", async () => sharedFields(await importOf(v4, "web")), exported);
    }
    assert.deepEqual(await primaryIPs("web"), before);
  });

  it("follows a Service that is recreated as headless, and back", async () => {
    const read = async () => {
      const [imported, service] = [await importOf(v4, "web"), await derivedServiceOf(v4, "web")];
      return [imported.spec?.type, imported.spec?.ips?.length ?? 0, service.spec?.clusterIP === "None"];
    };
    // The controller is stopped, so that it sees a change of type and not a deletion.
    for (const isHeadless of [true, false]) {
      await controller.stop();
      await dual.client.delete(SERVICES, "web", { namespace });
      await dual.apply(serviceObject("web", isHeadless ? { clusterIP: "None" } : {}));
      controller = startController();
      await eventually("the type", read, isHeadless ? ["Headless", 0, true] : ["ClusterSetIP", 1, false]);
      await v4.untilEndpoints(["dual 10.2.1.2"], "web");
    }
  });

  it("imports a headless Service without ports or endpoints, and exports with conflicts", async () => {
    await v4.apply(
      serviceObject("empty", { clusterIP: "None", ports: [] }),
      sliceObject("empty", [], []),
      exportObject("empty"),
    );
    await v4.apply(
      serviceObject("web", { ports: [{ port: 80 }] }),
      sliceObject("web", ["10.1.1.1"], [{ ...HTTP, name: "" }]),
      exportObject("web"),
    );
    await eventually("the type", async () => (await importOf(dual, "empty")).spec?.type, "Headless");
    const conflict = async () =>
      conditionOf(
        await v4.client.get(SERVICE_EXPORTS as Resource<ServiceExportObject>, "web", { namespace }),
        "Conflict",
      );
    await eventually("the conflict", conflict, "True PortConflict");
  });

  it("writes nothing when idle or after a restart, and one slice per cluster for a change", async () => {
    await drainWrites();
    await controller.stop();
    controller = startController();
    await eventually(
      "the restart",
      async () => controller.output().match(/ServicesSynced/g)?.length,
      all.length,
    );
    assert.deepEqual(await drainWrites(), [0, 0, 0]);
    await dual.apply(sliceObject("both", ["10.2.1.9"]));
    await dual.untilEndpoints(["dual 10.2.1.9", "dual fd00:2::1"], "both");
    // One of the writes in `dual` is the change itself.
    assert.deepEqual(await drainWrites(), [1, 2, 1]);
    assert.doesNotMatch(controller.output(), /"level":"error"|forbidden|denied/i);
  });

  it("keeps the imports when the released controller's CRD prunes spec.services", async () => {
    const before = await derivedUids();
    await controller.stop();
    const released = load(readFileSync(`${release("36eba79")}/docs/clustermesh-crd.yaml`, "utf8"));
    await v4.client.patch(CUSTOM_RESOURCE_DEFINITIONS, CLUSTER_MESH_CRD.metadata.name, released, {
      kind: "apply",
      force: true,
    });
    const services = async () => (await v4.client.get(CLUSTER_MESHES, MESH.name, MESH)).spec?.services;
    await eventually("spec.services", services, undefined);
    // The released controller's first write stores the pruned object.
    await v4.client.patchStatus(
      CLUSTER_MESHES,
      MESH.name,
      { status: { conditions: null } },
      { ...MESH, kind: "merge" },
    );
    controller = startController();
    await eventually("spec.services", services, { enabled: true });
    assert.deepEqual(await drainWrites(), [0, 0, 0]);
    assert.deepEqual(await derivedUids(), before);
  });

  it("leaves nothing behind when the mesh is deleted", async () => {
    assert.notDeepEqual(await derivedUids(), []);
    await v4.client.delete(CLUSTER_MESHES, MESH.name, MESH);
    await eventually("the meshes", async () => (await v4.client.list(CLUSTER_MESHES)).items, []);
    assert.deepEqual(await derivedUids(), []);
    const { items } = await dual.client.list(SERVICE_EXPORTS as Resource<ServiceExportObject>);
    assert.deepEqual(
      items.flatMap(({ status }) => status?.conditions ?? []),
      [],
    );
  });

  function startController(): RunningProgram {
    const flags = ["--metrics-bind-address=0", "--health-probe-bind-address=0"];
    return startKg(["clustermesh", `--kubeconfig=${clusterset.kubeconfig}`, ...flags], MESH.namespace);
  }

  function drainWrites(): Promise<number[]> {
    return Promise.all(all.map((member) => member.drainWrites()));
  }

  function primaryIPs(name: string) {
    return Promise.all([v4, dual].map(async (member) => (await importOf(member, name)).spec?.ips?.[0]));
  }

  async function derivedUids() {
    const lists = all.flatMap(({ client }) =>
      [SERVICE_IMPORTS, SERVICES, ENDPOINT_SLICES].map((resource) =>
        client.list(resource, { labelSelector: SERVICE_LABELS.mesh }),
      ),
    );
    return (await Promise.all(lists)).flatMap(({ items }) => items.map(({ metadata }) => metadata.uid));
  }
});

function importOf({ client }: RealMember, name: string) {
  return client.get(SERVICE_IMPORTS as Resource<ServiceImportObject>, name, { namespace });
}

function derivedServiceOf({ client }: RealMember, name: string) {
  return client.get(SERVICES as Resource<ServiceObject>, derivedServiceName(name), { namespace });
}

/** @param expected the Ready condition and the families of the ClusterSetIPs */
function untilImport(member: RealMember, name: string, expected: string): Promise<void> {
  const read = async () => {
    const imported = await importOf(member, name);
    const families = imported.spec?.ips?.map((ip) => (ip.includes(":") ? "IPv6" : "IPv4")) ?? [];
    return `${conditionOf(imported, "Ready")} ${families}`;
  };
  return eventually(`the import ${name} in ${member.name}`, read, expected);
}

function sharedFields({ spec }: ServiceObject | ServiceImportObject) {
  return [
    spec?.ports
      ?.map(({ name = "", protocol, port, appProtocol }) => `${name} ${protocol} ${port} ${appProtocol}`)
      .sort(),
    spec?.sessionAffinity,
    spec?.sessionAffinityConfig,
    spec?.internalTrafficPolicy,
  ];
}
