export * from "./fake-addon.test-kit.ts"; // @moved
