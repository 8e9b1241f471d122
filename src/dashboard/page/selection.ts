/** What the user can select. The map, the tables and the URL name things in the same way. */
import type { End } from "../api/index.ts";

export type Selection =
  | End
  /** The name of the default location is empty. */
  | { readonly kind: "Location"; readonly name: string }
  /** A joined cluster. */
  | { readonly kind: "Cluster"; readonly name: string }
  | { readonly kind: "Tunnel"; readonly ends: readonly [End, End] };
