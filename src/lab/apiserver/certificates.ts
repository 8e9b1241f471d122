export * from "../control-plane/certificates.ts"; // @moved
