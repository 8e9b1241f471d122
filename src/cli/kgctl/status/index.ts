/** `kgctl status`. */

import { Agents } from "../../../inspection/agents/index.ts";
import { type MeshSnapshot, readMesh, watchMesh } from "../../../inspection/index.ts";
import { fieldsOf, type KubeClient } from "../../../kube/index.ts";
import {
  didYouMean,
  errorMessage,
  InputError,
  sleep,
  stopSignal,
  systemClock,
} from "../../../runtime/index.ts";
import { type ClusterStatus, ClusterStatusBuilder } from "../../../status/cluster/index.ts";
import { defineAction } from "../../framework/command.ts";
import { EXIT } from "../../framework/errors.ts";
import { booleanFlag, durationFlag, OUTPUT_FLAG, optionalFlag } from "../../framework/flag-types.ts";
import { type Flag, type FlagValues, flagError } from "../../framework/flags.ts";
import type { Io } from "../../framework/io.ts";
import { control } from "../../framework/lines.ts";
import { palette, withProgress } from "../../output/terminal.ts";
import { jsonLines } from "../../output/text.ts";
import { withInstallation } from "../clients.ts";
import { MESH_FLAGS, meshSelection } from "../mesh-flags.ts";
import { statusText } from "./text.ts";

const FLAGS = {
  output: OUTPUT_FLAG,
  node: optionalFlag({ name: "node", value: "NAME", help: "Show only this node, and its leader's tunnels" }),
  location: {
    name: "location",
    value: "NAME",
    default: undefined,
    help: 'Show only this location; "" is the default location',
    parse: (text) => text,
  } as Flag<string | undefined>,
  all: booleanFlag({ name: "all", default: false, help: "Do not shorten long tables" }),
  watch: booleanFlag({
    name: "watch",
    short: "w",
    default: false,
    help: "Keep printing the status; with -o json, one document per line",
  }),
  interval: durationFlag({ name: "interval", default: "5s", help: "Pause between the updates of --watch" }),
  timeout: durationFlag({ name: "timeout", default: "10s", help: "How long to wait for each agent" }),
  ...MESH_FLAGS,
} as const;

type Values = FlagValues<typeof FLAGS>;

export const status = defineAction({
  usage: "[--node NAME | --location NAME] [-o json] [--watch] [FLAGS]",
  description:
    "Asks each agent through the API server, as `kubectl port-forward` does. An agent that cannot be reached is shown as unknown. The exit code does not depend on the state of the mesh; use `kgctl doctor` for that.",
  flags: FLAGS,
  run(values, io) {
    if (values.node !== undefined && values.location !== undefined)
      throw flagError(FLAGS.node, "it cannot be combined with --location");
    return withInstallation(values, async (client) => {
      const snapshot = await withProgress(io, "reading the cluster", () =>
        readMesh(client, meshSelection(values)),
      );
      const builder = newBuilder(snapshot, values);
      checkSelection(builder, values);
      if (values.watch) return watch(client, snapshot, values, io);
      const result = await withProgress(io, "asking the agents", (report) =>
        collect(client, snapshot, builder, values, { report }),
      );
      io.print(values.output === "json" ? jsonLines(result) : text(result, values, io));
      return EXIT.ok;
    });
  },
});

function newBuilder({ input }: MeshSnapshot, { node, location }: Values): ClusterStatusBuilder {
  return new ClusterStatusBuilder(input, { node, location });
}

function checkSelection({ choices }: ClusterStatusBuilder, values: Values): void {
  for (const kind of ["node", "location"] as const) {
    const name = values[kind];
    if (name === undefined || choices[kind].includes(name)) continue;
    throw new InputError(`cannot find ${kind} "${name}"${didYouMean(name, choices[kind])}`);
  }
}

async function collect(
  client: KubeClient,
  { daemonSet }: MeshSnapshot,
  builder: ClusterStatusBuilder,
  values: Values,
  { signal, report }: { readonly signal?: AbortSignal; readonly report?: (text: string) => void },
): Promise<ClusterStatus> {
  const agents = await Agents.find(client, daemonSet, values, { timeoutMs: values.timeout, signal });
  const { nodesToAsk } = builder;
  let done = 0;
  await Promise.all(
    nodesToAsk.map(async (node) => {
      builder.add(node, await agents.status(node));
      done += 1;
      report?.(`asking the agents: ${done} of ${nodesToAsk.length}`);
    }),
  );
  return builder.build(systemClock.now());
}

function text(result: ClusterStatus, { all }: Values, io: Io): string[] {
  return statusText(result, { colors: palette(io), all });
}

const CLEAR_SCREEN = control("\x1b[H\x1b[J");

/** Runs until interrupted. While the API server is away, the topology stays and the agents are unknown. */
async function watch(client: KubeClient, first: MeshSnapshot, values: Values, io: Io): Promise<number> {
  const stop = new AbortController();
  const { signal } = stop;
  void stopSignal().then(() => stop.abort());
  const redraws = values.output === "text" && io.isTerminal("stdout") && process.env.TERM !== "dumb";
  let snapshot = first;
  let warning: string | undefined;
  const stopWatching = await watchMesh(client, meshSelection(values), {
    onSnapshot(next) {
      snapshot = next;
    },
    onError(error) {
      warning = `warning: ${errorMessage(error)}`;
    },
  });
  try {
    for (;;) {
      const result = await collect(client, snapshot, newBuilder(snapshot, values), values, { signal });
      if (warning !== undefined && !redraws) io.printError(`kgctl: ${warning}`);
      const page = () => [`Time:     ${result.generatedAt.slice(0, 19)}Z`, ...text(result, values, io)];
      if (redraws) await io.printConfirmed(fullScreen(warning === undefined ? page() : [warning, ...page()]));
      else await io.printConfirmed(values.output === "json" ? JSON.stringify(result) : [...page(), ""]);
      warning = undefined;
      await sleep(systemClock, values.interval, signal);
    }
  } catch (error) {
    // The reader has left, as in `kgctl status --watch | head`.
    if (signal.aborted || fieldsOf(fieldsOf(error).cause).code === "EPIPE") return EXIT.ok;
    throw error;
  } finally {
    await stopWatching();
  }
}

/** Clears the screen. Cuts off the end of a page that is too long, because its summary would scroll away. */
function fullScreen(
  page: readonly string[],
  height = process.stdout.rows || Number.POSITIVE_INFINITY,
): string[] {
  const [first, ...rest] =
    page.length < height
      ? page
      : [...page.slice(0, Math.max(1, height - 2)), "... (enlarge the terminal to see more)"];
  return [CLEAR_SCREEN + first, ...rest];
}
