export * from "../control-plane/fake/output/json-path.ts"; // @moved
