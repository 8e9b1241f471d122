export * from "./routes/rules.ts"; // @moved
