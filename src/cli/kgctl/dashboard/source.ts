/** Reads the cluster for the dashboard. */
import type { DashboardSource } from "../../../dashboard/api/index.ts";
import type { KubeClient } from "../../../kube/index.ts";
import { InputError } from "../../framework/errors.ts";
import type { MeshValues } from "../cluster.ts";

export interface RunningSource extends DashboardSource {
  stop(): Promise<void>;
}

/** @throws KubeError or InputError if the cluster cannot be used at all */
export async function startSource(client: KubeClient, _values: MeshValues): Promise<RunningSource> {
  const unread = () => Promise.reject(new InputError("the mesh has not been read yet"));
  return {
    subscribe(listener) {
      listener({ cluster: client.config.source, status: {}, doctor: {}, services: {}, members: {} });
      return () => {};
    },
    tunnels: unread,
    trace: unread,
    forecast: unread,
    stop: async () => {},
  };
}
