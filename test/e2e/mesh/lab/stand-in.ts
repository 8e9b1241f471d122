export * from "./stub-agent.ts"; // @moved
