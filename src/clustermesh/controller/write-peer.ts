export * from "../sources/kubernetes/peer-sink.ts"; // @moved
