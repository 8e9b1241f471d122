export * from "./hosts/peers/connect.ts"; // @moved
