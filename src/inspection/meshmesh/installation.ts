/** Reads an installation of `kg meshmesh`. kgctl reaches the pod only through Kubernetes objects. */
import { lookup } from "node:dns/promises";
import { gunzipSync } from "node:zlib";
import {
  CONFIG_MAPS,
  type ConfigMapObject,
  ignoreNotFound,
  type KubeClient,
  type KubeObject,
  LEASES,
  type Resource,
  type SecretObject,
} from "../../kube/index.ts";
import { decodeText } from "../../kube/yaml/index.ts";
import { type MeshStatus, NAME, STATUS } from "../../meshmesh/model/index.ts";
import { InputError, systemClock } from "../../runtime/index.ts";
import { commandLineOf } from "../installation.ts";

export interface Installation {
  readonly client: KubeClient;
  readonly namespace: string;
  readonly signal?: AbortSignal;
}

/** Undefined if the object does not exist. */
export function find<T extends KubeObject>(
  { client, ...options }: Installation,
  resource: Resource<T>,
  name: string,
): Promise<T | undefined> {
  return client.get(resource, name, options).catch(ignoreNotFound);
}

/** Undefined if the chart is not installed, or its pod has never published a status. */
export async function findStatus(installation: Installation): Promise<MeshStatus | undefined> {
  const object = await find(installation, CONFIG_MAPS, STATUS.name);
  return object && decodeStatus(object);
}

/** @throws InputError if there is no status */
export async function readStatus(installation: Installation): Promise<MeshStatus> {
  const object = await find(installation, CONFIG_MAPS, STATUS.name);
  if (object === undefined) {
    throw new InputError(
      `meshmesh is not installed in the namespace ${installation.namespace}; choose another with --namespace`,
    );
  }
  const status = decodeStatus(object);
  if (status) return status;
  throw new InputError("the pod has not published a status yet; `kgctl meshmesh doctor` may show why");
}

function decodeStatus({ data, binaryData }: ConfigMapObject): MeshStatus | undefined {
  const [plain, packed] = [data?.[STATUS.key], binaryData?.[STATUS.gzipKey]];
  if (!plain && !packed) return undefined;
  try {
    const text = plain || gunzipSync(Buffer.from(packed ?? "", "base64"), { maxOutputLength: 2 ** 24 });
    const status: MeshStatus = JSON.parse(text.toString());
    const isComplete =
      [status.key, status.phase, status.options.namespace, ...status.orphans].every(isText) &&
      status.clusters.every(({ record }) => [record.name, record.key, ...record.gossipKeys].every(isText)) &&
      status.problems.every(({ code, message, fix }) => [code, message, fix].every(isText));
    if (isComplete) return status;
  } catch {
    // Reported below, like a missing field.
  }
  throw new InputError(`the ConfigMap ${STATUS.name} does not hold a valid status`);
}

const isText = (value: unknown) => typeof value === "string";

/** The name of the pod that holds the Lease, or undefined if the Lease is missing, released or expired. */
export async function activePod(installation: Installation): Promise<string | undefined> {
  const {
    holderIdentity,
    renewTime = "",
    leaseDurationSeconds = 0,
  } = (await find(installation, LEASES, NAME))?.spec ?? {};
  // The API server's clock is more likely than this machine's to agree with the pod's.
  const now = installation.client.serverTime() ?? systemClock.now();
  return holderIdentity && now < Date.parse(renewTime) + leaseDurationSeconds * 1_000
    ? holderIdentity
    : undefined;
}

const DEPLOYMENTS: Resource = {
  group: "apps",
  version: "v1",
  plural: "deployments",
  kind: "Deployment",
  namespaced: true,
};

/** The `--name=value` flags of the Deployment, which exist even if its pod never started. */
export async function deployedFlags(installation: Installation): Promise<ReadonlyMap<string, string>> {
  const deployment = await find(installation, DEPLOYMENTS, NAME);
  const matches = commandLineOf(deployment).map((arg) => /^--?([a-z-]+)(?:=(.*))?$/.exec(arg));
  return new Map(matches.flatMap((match) => (match?.[1] ? [[match[1], match[2] ?? "true"]] : [])));
}

/** Empty if the Secret or the key is missing. */
export function secretText(secret: SecretObject | undefined, key: string): string {
  return decodeText(Buffer.from(secret?.data?.[key] ?? "", "base64"));
}

export const lookUp = async (name: string) =>
  (await lookup(name, { all: true })).map(({ address }) => address);
