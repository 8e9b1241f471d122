import assert from "node:assert/strict";
import { describe, test } from "node:test";
import { checkFault, FAULTS, faultSchemas } from "./index.ts";

describe("the fault catalogue", () => {
  const kinds = Object.entries(FAULTS);

  test("describes every fault in full sentences", () => {
    for (const [name, { description }] of kinds) assert.match(description, /^[A-Z].{20,}\.$/s, name);
  });

  test("describes every parameter, and each default is an allowed value", () => {
    for (const [name, { parameters }] of kinds) {
      for (const [parameter, schema] of Object.entries(parameters)) {
        assert.match(schema.description, /^[A-Z`].*\.$/s, `${name}.${parameter}`);
        if (schema.enum !== undefined && schema.default !== undefined)
          assert.ok(schema.enum.includes(String(schema.default)), `${name}.${parameter}`);
      }
    }
  });

  test("has a schema for each fault that rejects unknown parameters", () => {
    const schemas = faultSchemas() as {
      properties: Record<string, { const?: string }>;
      required: string[];
      additionalProperties: boolean;
    }[];
    assert.deepEqual(
      schemas.map((schema) => schema.properties.fault?.const),
      kinds.map(([name]) => name),
    );
    for (const schema of schemas) {
      assert.equal(schema.additionalProperties, false);
      for (const name of schema.required) assert.ok(name in schema.properties, name);
    }
  });

  test("accepts a fault that has no requirements", () => {
    checkFault({ fault: "cut", host: "n1" });
  });

  test("rejects faults that need a real API server before a lab is built", () => {
    for (const spec of [{ fault: "api-away", how: "killed" }, { fault: "api-compact" }] as const) {
      assert.throws(() => checkFault(spec, "embedded"), /use a real one: --api=real/);
      checkFault(spec, "real");
    }
    checkFault({ fault: "api-away", how: "frozen" }, "embedded");
  });
});
