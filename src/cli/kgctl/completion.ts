/** What shell completion offers for kgctl. */
import { homedir } from "node:os";
import type { Action, ObjectKind } from "../framework/command.ts";
import {
  type Candidate,
  type Candidates,
  choices,
  completeWith,
  completionAction,
} from "../framework/completion.ts";
import { type Flag, type FlagArgument, flagValues, visibleFlags } from "../framework/flags.ts";
import { type Actions, COMMANDS, GROUPS, splitCommand } from "./commands.ts";

export const completion = completionAction(
  "kgctl",
  "commands, flags, and the names of Nodes, Peers, Services and clusters",
);

export function complete(args: readonly string[], actions: Actions): Promise<string[]> {
  return completeWith(args, (typed, current) => candidates(typed, current, actions));
}

async function candidates(typed: readonly string[], current: string, actions: Actions): Promise<Candidates> {
  const { words, others, command } = splitCommand(typed);
  const isGlobalFlag = [others.at(-1), current].some((arg) => arg?.startsWith("-"));
  if (command === undefined && !isGlobalFlag) return subcommands(words);
  const action: Pick<Action, "flags" | "operands"> = await (command === undefined
    ? globalFlags()
    : actions[command]());
  const flags = visibleFlags(action.flags);
  const { values, operands, pending } = readArguments(others, flags);
  if (pending?.value === "FILE") return "files";
  if (pending?.value === "NODE") return objectNames("nodes", values);
  if (pending !== undefined && !(pending.isValueOptional && current.startsWith("-"))) return choices(pending);
  if (current.startsWith("-")) return flags.map(({ name, help }) => [`--${name}`, help]);
  if (command === undefined) return subcommands(words);
  const last = action.operands?.at(-1);
  const { complete = [] } = action.operands?.[operands.length] ?? (last?.repeatable ? last : {});
  if (complete === "files") return complete;
  return typeof complete === "string" ? objectNames(complete, values) : complete.map((word) => [word]);
}

function subcommands(words: readonly string[]): Candidate[] {
  const prefix = words.map((word) => `${word} `).join("");
  const all = Object.entries({ ...GROUPS, ...COMMANDS });
  return all
    .filter(([name]) => name.startsWith(prefix) && !name.includes(" ", prefix.length))
    .map(([name, summary]) => [name.slice(prefix.length), summary]);
}

async function globalFlags() {
  return { flags: (await import("./mesh-flags.ts")).MESH_FLAGS };
}

/** Tolerates anything, because the line is unfinished. `pending` is a final flag that still needs its value. */
function readArguments(args: readonly string[], flags: readonly Flag<unknown>[]) {
  const values = new Map<string, string>();
  const operands: string[] = [];
  let pending: Flag<unknown> | undefined;
  for (const arg of args.flatMap((each) => /^(-[^=]+)=(.*)$/.exec(each)?.slice(1) ?? each)) {
    if (pending?.isValueOptional && arg.startsWith("-")) pending = undefined;
    if (pending !== undefined) values.set(pending.name, arg);
    else if (!arg.startsWith("-")) operands.push(arg);
    pending = pending
      ? undefined
      : flags.find(({ name, short, value }) => value && [`--${name}`, `-${short}`].includes(arg));
  }
  return { values, operands, pending };
}

/** The shell waits for the answer. */
const LIST_TIMEOUT_MS = 3_000;

/** Empty on any failure, because an error message would garble the command line. */
async function objectNames(kind: ObjectKind, values: ReadonlyMap<string, string>): Promise<Candidate[]> {
  const { NODES, PEERS } = await import("../../kube/index.ts");
  const { INSTALLATION_FLAGS, withInstallation } = await import("./clients.ts");
  try {
    const found = Object.values(INSTALLATION_FLAGS).flatMap((flag): FlagArgument[] => {
      const text = values.get(flag.name)?.replace(/^~(?=\/)/, homedir());
      return text === undefined ? [] : [[flag, text]];
    });
    const selected = flagValues(INSTALLATION_FLAGS, found).values;
    const signal = AbortSignal.timeout(LIST_TIMEOUT_MS);
    return await withInstallation(selected, async (client): Promise<Candidate[]> => {
      if (kind === "meshmesh-clusters") {
        const { clusterNames } = await import("./meshmesh/index.ts");
        return (await clusterNames({ client, namespace: selected.namespace, signal })).map((name) => [name]);
      }
      if (kind === "services" || kind === "service-exports") {
        const { serviceNames } = await import("../../inspection/services/index.ts");
        return (await serviceNames(client, kind, values.get("namespace"), signal)).map((name) => [name]);
      }
      const { items } = await client.list(kind === "nodes" ? NODES : PEERS, { limit: 0, signal });
      return items.map(({ metadata }) => [metadata.name]);
    });
  } catch {
    return [];
  }
}
