/** Objects that a join makes and a leave removes. Whose they are is written on them, and what is another's is left alone. */
import { isNotFound, type KubeClient, type KubeObject } from "../../kube/index.ts";
import { JOINED_BY } from "../api/names.ts";
import type { Placed } from "./account.ts";
import { JoinError } from "./errors.ts";

/** Who owns the fields that are applied. */
const FIELD_MANAGER = "kgctl";

/** `ClusterRole clustermesh-x`, `Secret kube-system/clustermesh-x-b`. */
export function placedText({ resource, object: { metadata } }: Placed): string {
  const place = metadata.namespace === undefined ? "" : `${metadata.namespace}/`;
  return `${resource.kind} ${place}${metadata.name}`;
}

/** Makes the object, or makes it say this. */
export async function put(
  client: KubeClient,
  { resource, object }: Placed,
  signal?: AbortSignal,
): Promise<void> {
  const { group, version, kind } = resource;
  const body = { apiVersion: group === "" ? version : `${group}/${version}`, kind, ...object };
  const { name, namespace } = object.metadata;
  const options = { kind: "apply", force: true, fieldManager: FIELD_MANAGER, namespace, signal } as const;
  await client.patch(resource, name, body, options);
}

/** Whether the object is there, and ours. */
export async function isThere(client: KubeClient, placed: Placed, signal?: AbortSignal): Promise<boolean> {
  const found = await standing(client, placed, signal);
  return found !== undefined && isOurs(found, placed);
}

/** Removes the object if it is ours; resolves to whether there was anything to remove. */
export async function remove(client: KubeClient, placed: Placed, signal?: AbortSignal): Promise<boolean> {
  const { resource, object } = placed;
  const { name, namespace } = object.metadata;
  const found = await standing(client, placed, signal);
  if (found === undefined || !isOurs(found, placed)) return false;
  await client.delete(resource, name, { namespace, uid: found.metadata.uid, signal });
  return true;
}

/** @throws JoinError when the name is taken by what somebody else made */
export async function refuseForeign(
  client: KubeClient,
  where: string,
  placed: Placed,
  signal?: AbortSignal,
): Promise<void> {
  const found = await standing(client, placed, signal);
  if (found === undefined || isOurs(found, placed)) return;
  const owner = found.metadata.annotations?.[JOINED_BY];
  const whose = owner === undefined ? "was not made by kgctl" : `belongs to another hub (${owner})`;
  throw new JoinError(
    "Foreign",
    `cannot join ${where}: ${placedText(placed)} there ${whose}; give the mesh another name, or leave with that hub first`,
  );
}

async function standing(
  client: KubeClient,
  { resource, object: { metadata } }: Placed,
  signal?: AbortSignal,
): Promise<KubeObject | undefined> {
  try {
    return await client.get(resource, metadata.name, { namespace: metadata.namespace, signal });
  } catch (error) {
    if (isNotFound(error)) return undefined;
    throw error;
  }
}

function isOurs({ metadata }: KubeObject, { object }: Placed): boolean {
  return metadata.annotations?.[JOINED_BY] === object.metadata.annotations?.[JOINED_BY];
}
