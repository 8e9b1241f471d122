/** Create, update and delete, with the checks that apply to every kind of write request. */
import { randomUUID } from "node:crypto";
import { timeText } from "../../../../text/index.ts";
import { type ApiObject, asMap, equal, type Json, type JsonMap } from "../json.ts";
import { inVersion, type Registry, type Resource, storeName } from "../resources.ts";
import { ApiError, alreadyExists, badRequest, conflict, invalid, notFound } from "../status.ts";
import { type Admitted, admit, decode, type FieldValidation } from "../validation/admission.ts";
import { allowsUnconditionalUpdate, changeIssues } from "../validation/built-in.ts";
import type { ServiceAdmission } from "../validation/services.ts";
import { keyOf, makeKey, type Store } from "./store.ts";

/** The object or collection that a request addresses. */
export interface RequestTarget {
  readonly resource: Resource;
  readonly namespace?: string;
  readonly name?: string;
  readonly subresource?: string;
}

export interface WriteOptions {
  readonly fieldValidation: FieldValidation;
  /** Validate without storing. */
  readonly dryRun: boolean;
}

/** `warnings` are sent to the client as Warning headers. */
export interface WriteResult {
  readonly object: ApiObject;
  readonly created: boolean;
  readonly warnings: readonly string[];
}

/** The oldest Event is dropped at this limit. Kubernetes expires Events after an hour instead. */
const MAX_EVENTS = 1000;

/** The suffix of a generated name. As in Kubernetes, it has no vowels, so that it cannot spell words. */
const SUFFIX_LENGTH = 5;
const SUFFIX_ALPHABET = "bcdfghjklmnpqrstvwxz2456789";

/** These namespaces always exist and cannot be deleted. */
export const FIXED_NAMESPACES = ["default", "kube-system", "kube-node-lease", "kube-public"];

/** `now` returns Unix time in milliseconds. */
export class Writer {
  readonly #store: Store;
  readonly #registry: Registry;
  readonly #now: () => number;
  readonly #services: ServiceAdmission;

  constructor(store: Store, registry: Registry, services: ServiceAdmission, now: () => number) {
    this.#services = services;
    this.#store = store;
    this.#registry = registry;
    this.#now = now;
  }

  /** Throws 404 if the namespace is missing, 409 if the object exists, 400 or 422. */
  create(target: RequestTarget, body: Json, options: WriteOptions): WriteResult {
    const { resource, namespace } = target;
    const decoded = decode(resource, namespace, body);
    if (decoded.metadata.resourceVersion)
      throw badRequest("resourceVersion should not be set on objects to be created");
    const name = decoded.metadata.name || this.#generateName(decoded);
    this.#checkNamespace(resource, namespace);
    const { deletionTimestamp, resourceVersion, ...given } = decoded.metadata;
    const metadata = { ...given, name, uid: randomUUID(), creationTimestamp: this.timestamp() };
    const generation = resource.custom === undefined ? {} : { generation: 1 };
    const fresh: ApiObject = { ...decoded, metadata: { ...metadata, ...generation } };
    // If a custom resource has a status subresource, only that may write the status. The built-in kinds
    // served here accept a status on creation.
    if (resource.custom !== undefined && resource.status) delete fresh.status;
    const { object, warnings } = this.#admit(resource, fresh, undefined, options.fieldValidation);
    // Like kube-apiserver, report validation errors before a name conflict.
    if (this.#store.get(storeName(resource), makeKey(namespace, name)) !== undefined)
      throw alreadyExists(resource, name);
    if (resource.plural === "events") this.#dropOldEvents();
    return { object: options.dryRun ? object : this.commit(resource, object), created: true, warnings };
  }

  /**
   * Replaces an object, or only its status. An update that changes nothing does not create a revision. Throws
   * 409 for a stale resourceVersion, 400 or 422.
   */
  update(target: RequestTarget, current: ApiObject, requested: Json, options: WriteOptions): WriteResult {
    const { resource } = target;
    const name = current.metadata.name ?? "";
    const decoded = decode(resource, target.namespace, requested);
    if ((decoded.metadata.name ?? name) !== name) {
      throw badRequest(
        `the name of the object (${decoded.metadata.name}) does not match the name on the URL (${name})`,
      );
    }
    checkVersionGiven(resource, name, decoded.metadata);
    checkUid(resource, current, decoded.metadata);
    checkVersion(resource, current, decoded.metadata);
    const next = this.#nextObject(target, current, decoded);
    const { object, warnings } = this.#admit(resource, next, current, options.fieldValidation);
    // A field that was pruned is not a change.
    if (resource.custom !== undefined && specChanged(resource, current, object)) {
      object.metadata.generation = (current.metadata.generation ?? 0) + 1;
    }
    const issues = changeIssues(resource, current, object);
    if (issues.length > 0) throw invalid(resource, name, issues);
    if (equal(object, inVersion(resource, current))) return { object: current, created: false, warnings };
    if (options.dryRun) return { object, created: false, warnings };
    const finalized = object.metadata.deletionTimestamp !== undefined && !object.metadata.finalizers?.length;
    return {
      object: finalized ? this.remove(resource, object) : this.commit(resource, object),
      created: false,
      warnings,
    };
  }

  /**
   * Deletes an object, or sets its deletionTimestamp if it has finalizers. Checks the `uid` and
   * `resourceVersion` preconditions in the body. Returns a Status, or the object if it still exists.
   */
  delete(resource: Resource, current: ApiObject, body: Json | undefined, dryRun: boolean): JsonMap {
    const { name = "", uid = "" } = current.metadata;
    checkPreconditions(resource, current, asMap(asMap(body).preconditions));
    if (resource.plural === "namespaces" && FIXED_NAMESPACES.includes(name)) {
      throw new ApiError(
        403,
        "Forbidden",
        `namespaces "${name}" is forbidden: this namespace may not be deleted`,
      );
    }
    if (current.metadata.finalizers?.length) return this.#markDeleted(resource, current, dryRun);
    if (!dryRun) this.remove(resource, current);
    const details = { name, group: resource.group, kind: resource.plural, uid };
    return { kind: "Status", apiVersion: "v1", metadata: {}, status: "Success", details };
  }

  /**
   * Creates or replaces an object with its status, without checking namespace, resourceVersion or UID. Throws
   * 400 or 422.
   */
  put(target: RequestTarget, body: Json): ApiObject {
    const { resource, namespace } = target;
    const decoded = decode(resource, namespace, body);
    const current = this.#store.get(storeName(resource), keyOf(decoded));
    const fresh = {
      uid: randomUUID(),
      creationTimestamp: this.timestamp(),
      ...(resource.custom !== undefined && { generation: 1 }),
    };
    const metadata = { ...fresh, ...current?.metadata, ...decoded.metadata };
    for (const field of ["labels", "annotations", "finalizers"]) {
      if (decoded.metadata[field] === undefined) delete (metadata as JsonMap)[field];
    }
    const { object } = this.#admit(resource, { ...decoded, metadata }, current, "Strict");
    return this.commit(resource, object);
  }

  /** Stores an object without validation, and registers it if it is a CRD. */
  commit(resource: Resource, object: ApiObject): ApiObject {
    const stored = this.#store.put(storeName(resource), object);
    if (resource.plural === "customresourcedefinitions") this.#registry.register(stored);
    return stored;
  }

  /** Removes an object, along with the contents of a namespace or a CRD. Returns its final state. */
  remove(resource: Resource, object: ApiObject): ApiObject {
    const contained = this.#registry.all().filter((other) => contains(resource, object, other));
    for (const other of contained) {
      const prefix = resource.plural === "namespaces" ? `${object.metadata.name}/` : "";
      for (const [key] of this.#store.list(storeName(other))) {
        if (key.startsWith(prefix)) this.#store.delete(storeName(other), key);
      }
    }
    if (resource.plural === "customresourcedefinitions") this.#registry.unregister(object);
    return this.#store.delete(storeName(resource), keyOf(object)) ?? object;
  }

  /** The current time as a Kubernetes timestamp: RFC 3339 in UTC, in whole seconds. */
  timestamp(): string {
    return timeText(this.#now());
  }

  #admit(
    resource: Resource,
    object: ApiObject,
    current: ApiObject | undefined,
    mode: FieldValidation,
  ): Admitted {
    const admitted = admit(resource, object, mode, this.timestamp());
    if (storeName(resource) !== "services") return admitted;
    return { ...admitted, object: this.#services.admit(admitted.object, current) };
  }

  #nextObject(target: RequestTarget, current: ApiObject, requested: ApiObject): ApiObject {
    const { resource } = target;
    const onlyStatus = target.subresource === "status";
    // For built-in kinds the status subresource can also change metadata. The kubelet relies on this.
    const base = onlyStatus
      ? { ...current, ...(resource.custom === undefined && { metadata: requested.metadata }) }
      : requested;
    const { resourceVersion, uid, creationTimestamp, generation, deletionTimestamp, ...mutable } =
      base.metadata;
    const immutable = ["resourceVersion", "uid", "creationTimestamp", "generation", "deletionTimestamp"];
    const metadata: JsonMap = { ...mutable, name: current.metadata.name };
    for (const field of immutable) {
      if (current.metadata[field] !== undefined) metadata[field] = current.metadata[field];
    }
    const next: ApiObject = { ...base, metadata, apiVersion: requested.apiVersion, kind: requested.kind };
    const status = onlyStatus || !resource.status ? requested.status : current.status;
    if (status === undefined || status === null) delete next.status;
    else next.status = status;
    return next;
  }

  #markDeleted(resource: Resource, current: ApiObject, dryRun: boolean): ApiObject {
    if (current.metadata.deletionTimestamp !== undefined || dryRun) return current;
    const marks = { deletionTimestamp: this.timestamp(), deletionGracePeriodSeconds: 0 };
    return this.commit(resource, { ...current, metadata: { ...current.metadata, ...marks } });
  }

  #generateName(object: ApiObject): string {
    const prefix = object.metadata.generateName;
    if (!prefix) return "";
    const bytes = Buffer.from(randomUUID().replaceAll("-", ""), "hex");
    const letters = [...bytes.subarray(0, SUFFIX_LENGTH)].map(
      (byte) => SUFFIX_ALPHABET[byte % SUFFIX_ALPHABET.length],
    );
    return `${prefix}${letters.join("")}`;
  }

  #checkNamespace(resource: Resource, namespace: string | undefined): void {
    if (!resource.namespaced) return;
    const found = namespace === undefined ? undefined : this.#store.get("namespaces", namespace);
    if (found === undefined)
      throw notFound({ group: "", plural: "namespaces", kind: "Namespace" }, namespace ?? "");
  }

  #dropOldEvents(): void {
    const events = this.#store.list("events");
    if (events.length < MAX_EVENTS) return;
    const age = ([, event]: [string, ApiObject]): number => Number(event.metadata.resourceVersion);
    const oldest = events.reduce((a, b) => (age(a) <= age(b) ? a : b));
    this.#store.delete("events", oldest[0]);
  }
}

function checkPreconditions(resource: Resource, current: ApiObject, requested: JsonMap): void {
  checkVersion(resource, current, requested);
  const { name = "", uid } = current.metadata;
  if (!requested.uid || requested.uid === uid) return;
  const found = `UID in precondition: ${requested.uid}, UID in object meta: ${uid}`;
  throw conflict(resource, name, `Precondition failed: ${found}`);
}

function checkUid(resource: Resource, current: ApiObject, requested: JsonMap): void {
  if (!requested.uid || requested.uid === current.metadata.uid) return;
  const message = `Invalid value: "${requested.uid}": field is immutable`;
  const issue = { field: "metadata.uid", reason: "FieldValueInvalid", message };
  throw invalid(resource, current.metadata.name ?? "", [issue]);
}

function checkVersionGiven(resource: Resource, name: string, requested: JsonMap): void {
  if (requested.resourceVersion || allowsUnconditionalUpdate(resource)) return;
  const message = "Invalid value: 0: must be specified for an update";
  throw invalid(resource, name, [
    { field: "metadata.resourceVersion", reason: "FieldValueInvalid", message },
  ]);
}

function checkVersion(resource: Resource, current: ApiObject, requested: JsonMap): void {
  const name = current.metadata.name ?? "";
  if (requested.resourceVersion && requested.resourceVersion !== current.metadata.resourceVersion) {
    const advice = "please apply your changes to the latest version and try again";
    throw conflict(resource, name, `the object has been modified; ${advice}`);
  }
}

function specChanged(resource: Resource, current: ApiObject, next: ApiObject): boolean {
  const ignored = { apiVersion: "", kind: "", metadata: {}, ...(resource.status && { status: {} }) };
  return !equal({ ...current, ...ignored }, { ...next, ...ignored });
}

function contains(resource: Resource, object: ApiObject, other: Resource): boolean {
  if (resource.plural === "namespaces") return other.namespaced;
  if (resource.plural !== "customresourcedefinitions") return false;
  return other.custom !== undefined && storeName(other) === object.metadata.name;
}
