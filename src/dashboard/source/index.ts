/** Reads the cluster for the dashboard. While nobody subscribes, only the watches run. */

import type { MeshSelection } from "../../inspection/index.ts";
import type { KubeClient } from "../../kube/index.ts";
import { every, systemClock } from "../../runtime/index.ts";
import type { DashboardSource, Sections } from "../api/index.ts";
import { LiveDoctor } from "./doctor.ts";
import { LiveMesh } from "./live-mesh.ts";
import { PeriodicReader } from "./periodic-reader.ts";
import { planQueries } from "./plans.ts";
import { redact } from "./redact.ts";
import { readMemberRows, readServiceRows } from "./tables.ts";

const TICK_MS = 100;

const TABLE_PAUSE = { minMs: 5_000, factor: 20 };

export interface RunningSource extends DashboardSource {
  stop(): Promise<void>;
}

/** @throws KubeError or InputError if the cluster cannot be used at all */
export async function startSource(client: KubeClient, selection: MeshSelection): Promise<RunningSource> {
  const stopping = new AbortController();
  const listeners = new Set<(sections: Partial<Sections>) => void>();
  let sections: Sections = {
    cluster: clusterName(client),
    status: {},
    doctor: {},
    services: {},
    members: {},
  };
  const publisher =
    <Name extends keyof Sections>(name: Name) =>
    (reading: Sections[Name]) => {
      const change = { [name]: redact(reading) };
      sections = { ...sections, ...change };
      for (const listener of listeners) listener(change);
    };

  const mesh = new LiveMesh(client, selection, stopping.signal, publisher("status"));
  const doctor = new LiveDoctor(client, mesh, publisher("doctor"));
  const services = new PeriodicReader(publisher("services"));
  const members = new PeriodicReader(publisher("members"));
  const plans = planQueries(() => mesh.snapshot?.input);
  const stopWatching = await mesh.watch();
  const stopTicking = every(systemClock, TICK_MS, () => {
    if (listeners.size === 0) return;
    mesh.tick();
    doctor.tick();
    void services.readIfDue(TABLE_PAUSE, () => readServiceRows(client));
    void members.readIfDue(TABLE_PAUSE, () => readMemberRows(client, selection.namespace));
  });

  return {
    subscribe(listener) {
      // After a time without subscribers, the status is out of date.
      mesh.tick();
      listeners.add(listener);
      listener(sections);
      return () => void listeners.delete(listener);
    },
    tunnels: ({ of }) => redacted(mesh.tunnels(of)),
    trace: (parameters) => redacted(plans.trace(parameters)),
    forecast: (parameters) => redacted(plans.forecast(parameters)),
    stop() {
      stopTicking();
      listeners.clear();
      stopping.abort();
      return stopWatching();
    },
  };
}

function redacted<T>(result: Promise<T>): Promise<T> {
  return result.then(redact, (error) => {
    if (error instanceof Error) error.message = redact(error.message);
    throw error;
  });
}

function clusterName({ config: { source, server } }: KubeClient): string {
  const [, context] = /, context (.+?)(?: \(credentials .*)?$/.exec(source) ?? [];
  return context === undefined || source.includes("--master") ? new URL(server).host : context;
}
