export * from "./netlink/packet-queue.ts"; // @moved
