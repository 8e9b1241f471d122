/** A fake client whose lists and watches are completed by the test. */

import type { ListWatch } from "../client/client.ts";
import type { ListPageOptions, WatchOptions } from "../client/options.ts";
import type { KubeObject, ListPage, RawObject, WatchEvent } from "../objects.ts";

/** A pending list request. */
export interface FakeList {
  readonly options: ListPageOptions;
  respond(names: readonly (string | RawObject)[], resourceVersion: string, next?: string): void;
  fail(error: unknown): void;
}

export interface FakeWatch {
  readonly options: WatchOptions<RawObject>;
  open(): void;
  /** If `onEvent` throws, the watch rejects with that error, like a real one. */
  send(type: WatchEvent<RawObject>["type"], object: string | RawObject, resourceVersion: string): void;
  end(): void;
  fail(error: unknown): void;
}

export interface FakeListWatch extends ListWatch {
  readonly lists: FakeList[];
  readonly watches: FakeWatch[];
}

/** Requests stay pending until the test completes them or their signal aborts. */
export function createFakeListWatch(): FakeListWatch {
  const lists: FakeList[] = [];
  const watches: FakeWatch[] = [];
  return {
    lists,
    watches,
    listPage<T extends KubeObject>(_resource: unknown, options: ListPageOptions = {}) {
      return new Promise<ListPage<T>>((resolve, reject) => {
        options.signal?.addEventListener("abort", () => reject(options.signal?.reason));
        lists.push({
          options,
          fail: reject,
          respond: (objects, resourceVersion, next) =>
            resolve({
              items: objects.map((object) => toObject(object, resourceVersion)) as unknown as T[],
              resourceVersion,
              continue: next,
            }),
        });
      });
    },
    watch<T extends KubeObject>(_resource: unknown, given: WatchOptions<T>) {
      const options = given as unknown as WatchOptions<RawObject>;
      return new Promise<void>((resolve, reject) => {
        options.signal?.addEventListener("abort", () => reject(options.signal?.reason));
        watches.push({
          options,
          open: () => options.onOpen?.(),
          end: resolve,
          fail: reject,
          send(type, object, resourceVersion) {
            try {
              options.onEvent({ type, object: toObject(object, resourceVersion) });
            } catch (error) {
              reject(error);
            }
          },
        });
      });
    },
  };
}

function toObject(object: string | RawObject, resourceVersion: string): RawObject {
  const given = typeof object === "string" ? { metadata: { name: object } } : object;
  return { ...given, metadata: { ...given.metadata, resourceVersion } };
}
