/** `kg blocked list` and `kg blocked release`, which work on the files in this host's state folder. */
import { readBlockList, requestRelease } from "../../agent/index.ts";
import { overlaps } from "../../ip/index.ts";
import { sleep, systemClock } from "../../runtime/index.ts";
import { timeText } from "../../text/index.ts";
import { defineCommand } from "../framework/command.ts";
import { EXIT } from "../framework/errors.ts";
import { durationFlag, OUTPUT_FLAG, prefixesFlag } from "../framework/flag-types.ts";
import { ALL_FLAG, rangesToRelease } from "../output/blocked.ts";
import { jsonLines, table } from "../output/text.ts";
import { AGENT_FLAGS } from "./flags.ts";

const POLL_MS = 100;

export const blockedList = defineCommand({
  name: "blocked list",
  summary: "List the pod ranges of deleted Nodes that this node blocks",
  usage: "[FLAGS]",
  flags: { output: OUTPUT_FLAG, stateFolder: AGENT_FLAGS.stateFolder },
  async run({ output, stateFolder }, io) {
    const { ranges } = await readBlockList(stateFolder);
    const items = ranges.map(({ range, since }) => ({ range: range.text, since: timeText(since * 1000) }));
    const rows = table([["RANGE", "SINCE"], ...items.map(({ range, since }) => [range, since])]);
    if (output === "json") io.print(jsonLines({ items }));
    else io.print(items.length === 0 ? "No ranges are blocked." : rows);
    return EXIT.ok;
  },
});

export const blockedRelease = defineCommand({
  name: "blocked release",
  summary: "Stop blocking pod ranges of deleted Nodes on this node",
  usage: "(--range CIDR | --all) [FLAGS]",
  description:
    "Leaves a request in the state folder, and waits for the agent to carry it out. Exits with 1 if that takes too long; the request then stays until the agent runs.",
  flags: {
    ranges: prefixesFlag({ name: "range", help: "Release whatever is blocked inside this range" }),
    all: ALL_FLAG,
    timeout: durationFlag({ name: "timeout", default: "10s", help: "How long to wait for the agent" }),
    stateFolder: AGENT_FLAGS.stateFolder,
  },
  async run({ ranges: given, all, timeout, stateFolder }, io) {
    const ranges = rangesToRelease(
      given.map(({ text }) => text),
      all,
    );
    const isBlocked = async () =>
      (await readBlockList(stateFolder)).ranges.some(({ range }) =>
        ranges.some((one) => overlaps(one, range)),
      );
    if (!(await isBlocked())) {
      io.print("Nothing to release.");
      return EXIT.ok;
    }
    await requestRelease(stateFolder, ranges, String(systemClock.now()));
    const deadline = systemClock.elapsed() + timeout;
    while (await isBlocked()) {
      if (systemClock.elapsed() > deadline) {
        io.printError("kg: the agent has not released the ranges yet; it will at its next reconcile");
        return EXIT.failed;
      }
      await sleep(systemClock, POLL_MS);
    }
    io.print("Released.");
    return EXIT.ok;
  },
});
