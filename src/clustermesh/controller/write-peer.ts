/** The two writes: a Peer as it shall stand, and one that shall be gone. */
import { isForbidden, isNotFound, type KubeClient, PEERS, type RawObject } from "../../kube/index.ts";
import { FIELD_MANAGER } from "../api/names.ts";
import { endpointPatch, type HeldPeer, type RawPeer, type WantedPeer } from "../plan/index.ts";

/** One cluster to write to. */
export interface Target {
  readonly client: Pick<KubeClient, "get" | "patch" | "delete">;
  readonly signal: AbortSignal;
  /** See `Surroundings.readPeer`. */
  readonly read: (raw: RawPeer) => HeldPeer;
}

/**
 * Applies a Peer; resolves to it as it stands then.
 * @param adopted it was made by the old operator, which would stay owner of its fields: what we leave out later would not go
 */
export async function applyPeer(
  { client, signal, read }: Target,
  { name, text }: WantedPeer,
  adopted: boolean,
): Promise<HeldPeer> {
  const options = { kind: "apply", force: true, fieldManager: FIELD_MANAGER, signal } as const;
  const apply = () => client.patch(PEERS, name, JSON.parse(text), options);
  if (adopted) {
    await takeFieldsOver({ client, signal, read }, name).catch(async (error: unknown) => {
      // A cluster may refuse what the old operator had written there, and with it every change that leaves it so (W28).
      if (!isForbidden(error)) throw error;
      await apply();
      await takeFieldsOver({ client, signal, read }, name);
    });
  }
  const peer = read((await apply()) as RawPeer);
  if (peer.text === text) return peer;
  // An apply takes nothing away that somebody else has added to the endpoint, which is ours as a whole.
  return read((await client.patch(PEERS, name, endpointPatch(text), { kind: "merge", signal })) as RawPeer);
}

/**
 * Deletes a Peer if it still is the one that was seen: somebody may have made another one of that name, or taken it over. Resolves to that one then.
 * Rejects with a conflict where somebody wrote it at the same moment.
 */
export async function removePeer(
  { client, signal, read }: Target,
  seen: HeldPeer,
): Promise<HeldPeer | undefined> {
  try {
    const found = await client.get(PEERS, seen.name, { signal });
    const peer = read(found as RawPeer);
    if (peer.mesh !== seen.mesh || peer.source !== seen.source || peer.owner !== seen.owner) return peer;
    const { uid, resourceVersion } = found.metadata;
    await client.delete(PEERS, seen.name, { uid, resourceVersion, signal });
  } catch (error) {
    if (!isNotFound(error)) throw error;
  }
  return undefined;
}

/** An entry of `metadata.managedFields`. */
interface ManagedFields {
  readonly manager?: string;
  readonly operation?: string;
  readonly subresource?: string;
  readonly fieldsV1?: { readonly "f:spec"?: Readonly<Record<string, unknown>> };
}

/**
 * Who wrote the key wrote the object. Its entry becomes ours, as if we had applied it; a field that somebody else added by hand, as a preshared key,
 * stays theirs. Nothing of the Peer itself changes.
 */
async function takeFieldsOver({ client, signal }: Target, name: string): Promise<void> {
  const found = await client.get(PEERS, name, { signal });
  const entries = managedFieldsOf(found);
  const isMaker = ({ operation, subresource, fieldsV1 }: ManagedFields) =>
    operation === "Update" &&
    subresource === undefined &&
    fieldsV1?.["f:spec"]?.["f:publicKey"] !== undefined;
  const maker = entries.find(isMaker);
  if (maker === undefined) return;
  const others = entries.filter((entry) => !isMaker(entry) && entry.manager !== FIELD_MANAGER);
  const managedFields = [...others, { ...maker, manager: FIELD_MANAGER, operation: "Apply" }];
  const { resourceVersion } = found.metadata;
  await client.patch(
    PEERS,
    name,
    { metadata: { resourceVersion, managedFields } },
    { kind: "merge", signal },
  );
}

function managedFieldsOf(object: RawObject): readonly ManagedFields[] {
  const { managedFields } = object.metadata as { readonly managedFields?: unknown };
  return Array.isArray(managedFields) ? managedFields : [];
}
