import type { ApiObject } from "../cluster-objects.ts";

/** Node and Peer names by public key. */
export type KeyOwners = ReadonlyMap<string, string>;

export function keyOwners(items: readonly ApiObject[]): KeyOwners {
  return new Map(
    items.flatMap((item) => {
      const annotations = item.metadata.annotations as Readonly<Record<string, string>> | undefined;
      const spec = item.spec as { readonly publicKey?: string } | undefined;
      const key = item.kind === "Peer" ? spec?.publicKey : annotations?.["kilo.squat.ai/key"];
      return key === undefined ? [] : [[key, item.metadata.name] as const];
    }),
  );
}
