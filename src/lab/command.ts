export * from "./hosts/command.ts"; // @moved
