/** Moves the nodes of a cluster from Kilo to Kilomesh and back. See docs/start/from-kilo.md. */

export { NodeMover, readCniSettings, readInstallations } from "./cluster.ts";
export type { Installations } from "./plan/objects.ts";
export { type PreflightFinding, type PreflightReport, preflight } from "./plan/preflight.ts";
export { MIGRATION_LABEL, type Target } from "./plan/steps.ts";
export { nested, translate } from "./plan/values.ts";
export { stopKilo } from "./stop-kilo.ts";
