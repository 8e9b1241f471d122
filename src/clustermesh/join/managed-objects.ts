/** Applies and removes the objects of a join. An annotation names their owner, and others' are left alone. */
import { ignoreNotFound, type KubeClient, type KubeObject } from "../../kube/index.ts";
import { JOINED_BY } from "../api/names.ts";
import type { ManagedObject } from "./account.ts";
import { JoinError } from "./members.ts";

const FIELD_MANAGER = "kgctl";

/** `ClusterRole clustermesh-x`, `Secret kube-system/clustermesh-x-b`. */
export function describeObject({ resource, object: { metadata } }: ManagedObject): string {
  const prefix = metadata.namespace === undefined ? "" : `${metadata.namespace}/`;
  return `${resource.kind} ${prefix}${metadata.name}`;
}

/** The object with its API version and kind. */
export function manifestOf({ resource: { group, version, kind }, object }: ManagedObject): object {
  return { apiVersion: group === "" ? version : `${group}/${version}`, kind, ...object };
}

export async function applyObject(
  client: KubeClient,
  managed: ManagedObject,
  signal?: AbortSignal,
): Promise<void> {
  const { name, namespace } = managed.object.metadata;
  const options = { kind: "apply", force: true, fieldManager: FIELD_MANAGER, namespace, signal } as const;
  await client.patch(managed.resource, name, manifestOf(managed), options);
}

/** Whether the object exists and is ours. */
export async function objectExists(
  client: KubeClient,
  managed: ManagedObject,
  signal?: AbortSignal,
): Promise<boolean> {
  const found = await getExisting(client, managed, signal);
  return found !== undefined && isOurs(found, managed);
}

/** Deletes the object if it is ours, and resolves to whether it did. */
export async function removeObject(
  client: KubeClient,
  managed: ManagedObject,
  signal?: AbortSignal,
): Promise<boolean> {
  const { resource, object } = managed;
  const { name, namespace } = object.metadata;
  const found = await getExisting(client, managed, signal);
  if (found === undefined || !isOurs(found, managed)) return false;
  await client.delete(resource, name, { namespace, uid: found.metadata.uid, signal });
  return true;
}

/** @throws JoinError if an object with that name has another owner */
export async function assertNotForeign(
  client: KubeClient,
  cluster: string,
  managed: ManagedObject,
  signal?: AbortSignal,
): Promise<void> {
  const found = await getExisting(client, managed, signal);
  if (found === undefined || isOurs(found, managed)) return;
  const owner = found.metadata.annotations?.[JOINED_BY];
  const whose = owner === undefined ? "was not created by kgctl" : `belongs to another hub (${owner})`;
  throw new JoinError(
    "Foreign",
    `cannot join ${cluster}: ${describeObject(managed)} there ${whose}; give the mesh another name, or leave with that hub first`,
  );
}

function getExisting(client: KubeClient, { resource, object }: ManagedObject, signal?: AbortSignal) {
  const { name, namespace } = object.metadata;
  return client.get(resource, name, { namespace, signal }).catch(ignoreNotFound);
}

function isOurs({ metadata }: KubeObject, { object }: ManagedObject): boolean {
  return metadata.annotations?.[JOINED_BY] === object.metadata.annotations?.[JOINED_BY];
}
