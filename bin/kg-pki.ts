/** The X.509 library. Four bundles need it, and the build makes them share this copy. */
export * from "../src/pki/index.ts";
