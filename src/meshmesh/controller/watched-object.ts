/** One Secret or ConfigMap in the program's namespace, watched by name so that RBAC can restrict it. */
import { type ConfigMapObject, type Resource, WriteThroughCache } from "../../kube/index.ts";
import { FIELD_MANAGER } from "../model/index.ts";
import type { Dependencies } from "./settings.ts";

/** A null removes the key. */
type Values = Readonly<Record<string, string | null>>;

export class WatchedObject {
  /** For messages, such as `Secret kube-system/meshmesh-keys`. */
  readonly description: string;
  readonly #dependencies: Dependencies;
  readonly #resource: Resource<ConfigMapObject>;
  readonly #name: string;
  readonly #cache: WriteThroughCache<ConfigMapObject, ConfigMapObject>;

  constructor(
    dependencies: Dependencies,
    resource: Resource<ConfigMapObject>,
    name: string,
    onChange: () => void,
    { ignoreEdits = false } = {},
  ) {
    const { client, clock, namespace } = dependencies;
    this.description = `${resource.kind} ${namespace}/${name}`;
    this.#dependencies = dependencies;
    this.#resource = resource;
    this.#name = name;
    this.#cache = new WriteThroughCache<ConfigMapObject, ConfigMapObject>({
      client,
      clock,
      resource,
      namespace,
      fieldSelector: `metadata.name=${name}`,
      project: ({ metadata: { uid, resourceVersion }, data, binaryData }) => ({
        metadata: { name, uid, resourceVersion },
        resourceVersion,
        data,
        binaryData,
      }),
      onChange: (_before, _after, _isOwn, event) => {
        if (event !== undefined && !ignoreEdits) onChange();
      },
      onSynced: onChange,
      onStatus: ({ kind }) => {
        if (kind === "failed") onChange();
      },
    });
    this.#cache.reflector.start();
  }

  get synced(): boolean {
    return this.#cache.reflector.synced;
  }

  get lastError(): unknown {
    return this.#cache.reflector.lastError;
  }

  /** Undefined if it does not exist. */
  get object(): ConfigMapObject | undefined {
    const [object] = this.#cache.values();
    return object;
  }

  /** Sets the given keys, unless they have these values already. A merge patch never creates the object. */
  async write(
    fields: { readonly metadata?: object; readonly data?: Values; readonly binaryData?: Values },
    signal: AbortSignal,
  ): Promise<void> {
    const { client, namespace, metrics } = this.#dependencies;
    const isCurrent = (["data", "binaryData"] as const).every((field) =>
      Object.entries(fields[field] ?? {}).every(
        ([key, value]) => (this.object?.[field]?.[key] ?? null) === value,
      ),
    );
    if (isCurrent) return;
    const options = { kind: "merge", namespace, fieldManager: FIELD_MANAGER, signal } as const;
    await this.#cache.write(`${namespace}/${this.#name}`, () =>
      client.patch(this.#resource, this.#name, fields, options),
    );
    metrics.countWrite(this.#name);
  }

  stop(): Promise<void> {
    return this.#cache.reflector.stop();
  }
}
