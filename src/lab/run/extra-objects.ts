import type { ApiAdmin } from "../api-server.ts";
import { LabError } from "../errors.ts";
import type { RunPlan } from "../scenario/file/index.ts";

type ExtraObject = RunPlan["objects"][number];

interface ResourceList {
  readonly resources?: readonly {
    readonly name: string;
    readonly kind: string;
    readonly namespaced: boolean;
  }[];
}

const NOT_FOUND = 404;

/** Merges each object (RFC 7386) into the existing one of that name, or creates it. */
export async function applyObjects(api: ApiAdmin, objects: readonly ExtraObject[]): Promise<void> {
  for (const object of objects) {
    const collection = await collectionOf(api, object);
    const path = `${collection}/${encodeURIComponent(object.metadata.name)}`;
    // Try the patch first: a POST of a partial object would fail validation, not report a conflict.
    const merged = await api.send("PATCH", path, object, "application/merge-patch+json");
    const { status, body } =
      merged.status === NOT_FOUND ? await api.send("POST", collection, object) : merged;
    if (status >= 300) {
      const words = (body as { message?: string } | undefined)?.message ?? `status ${status}`;
      throw new LabError("scenario", `cannot create ${object.kind} ${object.metadata.name}: ${words}`);
    }
  }
}

/** Looks up the collection path of an object with API discovery. */
async function collectionOf(api: ApiAdmin, { apiVersion, kind, metadata }: ExtraObject): Promise<string> {
  const version = apiVersion.split("/").map(encodeURIComponent).join("/");
  const base = apiVersion.includes("/") ? `/apis/${version}` : `/api/${version}`;
  const { body } = await api.send("GET", base);
  const found = (body as ResourceList).resources?.find(
    (resource) => resource.kind === kind && !resource.name.includes("/"),
  );
  if (found === undefined)
    throw new LabError(
      "scenario",
      `cannot create ${kind} ${metadata.name}: the server has no ${apiVersion} ${kind}`,
    );
  const { namespace = "default" } = metadata as { namespace?: string };
  return found.namespaced
    ? `${base}/namespaces/${encodeURIComponent(namespace)}/${found.name}`
    : `${base}/${found.name}`;
}
