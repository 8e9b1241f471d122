export * from "./routes/codec.ts"; // @moved
