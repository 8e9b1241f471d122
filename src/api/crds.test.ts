import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { JsonSchema } from "../kube/index.ts";
import { PEERS } from "../kube/index.ts";
import { PEER_CRD } from "./crds.ts";

describe("the Peer CRD", () => {
  const version = PEER_CRD.spec.versions[0];
  const root = version?.schema.openAPIV3Schema;

  it("has Kilo's names, scope and version, and a status subresource", () => {
    const { group, scope, names } = PEER_CRD.spec;
    assert.equal(PEER_CRD.metadata.name, "peers.kilo.squat.ai");
    assert.deepEqual(
      [group, scope, names.kind, names.listKind, names.plural, names.singular],
      ["kilo.squat.ai", "Cluster", "Peer", "PeerList", "peers", "peer"],
    );
    assert.equal(PEER_CRD.spec.versions.length, 1);
    assert.deepEqual([version?.name, version?.served, version?.storage], ["v1alpha1", true, true]);
    assert.deepEqual(version?.subresources, { status: {} });
    assert.deepEqual([PEERS.group, PEERS.plural, PEERS.kind], [group, names.plural, names.kind]);
  });

  it("has the spec fields, types and required fields of Kilo's CRD, and the optional access", () => {
    const spec = root?.properties?.spec;
    assert.deepEqual(fieldsOf(root, ["spec"]), { spec: "object!" });
    assert.deepEqual(fieldsOf(spec), {
      access: "object",
      allowedIPs: "array!",
      publicKey: "string!",
      endpoint: "object",
      persistentKeepalive: "integer",
      presharedKey: "string",
    });
    assert.equal(spec?.properties?.allowedIPs?.items?.type, "string");
    const endpoint = spec?.properties?.endpoint;
    assert.deepEqual(fieldsOf(endpoint), { dnsOrIP: "object!", port: "integer!" });
    assert.equal(endpoint?.properties?.port?.format, "int32");
    assert.deepEqual(fieldsOf(endpoint?.properties?.dnsOrIP), { dns: "string", ip: "string" });
    assert.doesNotMatch(JSON.stringify(spec), /"(minimum|pattern|minItems|maxItems|maxLength|enum)"/);
  });

  it("rejects an invalid public key, but accepts every form that Kilo's agents can parse", () => {
    const [{ rule = "" } = {}] =
      root?.properties?.spec?.properties?.publicKey?.["x-kubernetes-validations"] ?? [];
    const text = /^self\.matches\('(.*)'\)$/.exec(rule)?.[1] ?? "";
    const pattern = new RegExp(text.replaceAll("\\\\", "\\"));
    const key = Buffer.alloc(32, 7).toString("base64");
    const folded = `${key.slice(0, 20)}\n${key.slice(20)}\n`;
    for (const good of [key, folded, ` ${key} `, Buffer.alloc(32).toString("base64")]) {
      assert.match(good, pattern);
    }
    const bad = ["", "k", key.slice(1), `A${key}`, "07".repeat(32), key.replaceAll("=", "")];
    for (const text of bad) assert.doesNotMatch(text, pattern);
  });
});

/** Maps each field to its type, with `!` appended if it is required. */
function fieldsOf(schema: JsonSchema | undefined, only?: readonly string[]): Record<string, string> {
  const entries = Object.entries(schema?.properties ?? {}).filter(([name]) => only?.includes(name) ?? true);
  return Object.fromEntries(
    entries.map(([name, field]) => [name, field.type + (schema?.required?.includes(name) ? "!" : "")]),
  );
}
