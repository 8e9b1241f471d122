/** Follows a packet through the plans of the hosts on its way. Nothing is sent. */
export { type Terminal, TracedMesh } from "./mesh.ts";
export { tracePath } from "./trace.ts";
export type { Hop, Path, Trace, Transport } from "./types.ts";
export { placeText } from "./walk.ts";
