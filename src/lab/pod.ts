export * from "./hosts/pod.ts"; // @moved
