/** The program in the pods of `kgctl connectivity test`. It needs no privileges and no Kubernetes credentials. */
export * from "./protocol.ts";
export { serveTestPod } from "./server.ts";
