/** Generates the page of figures from the recorded runs. */
import { cpus, release, totalmem } from "node:os";
import { GROUPS, RECORDINGS } from "./catalogue.ts";
import { type Benchmark, goalText, judge, quantity, type Result } from "./harness.ts";
import { summaryRows } from "./summary.ts";

export const PAGE = "docs/benchmarks.md";

export interface Run {
  readonly machine: string;
  readonly minutes: number;
  /** By the name of the benchmark. */
  readonly results: Readonly<Record<string, Result>>;
}

export function describeMachine(): string {
  const memory = Math.round(totalmem() / 2 ** 30);
  const kernel = release().split("-")[0];
  return `${cpus()[0]?.model.trim()}, ${cpus().length} cores, ${memory} GB, Linux ${kernel}, Node.js ${process.versions.node}`;
}

export function pageText(readRun: (file: string) => Run): string {
  const runs = RECORDINGS.map((recording) => ({ ...recording, ...readRun(recording.file) }));
  const summaries = runs.map(({ group, minutes, machine, results }) => {
    const missed = Object.values(results).flatMap(({ figures }) =>
      figures.filter((each) => !judge(each).met),
    );
    return [`\`${group}\``, machine, String(minutes), String(missed.length)];
  });
  const allResults = Object.fromEntries(runs.flatMap(({ results }) => Object.entries(results)));
  const figures = Object.values(allResults).flatMap((result) => result.figures);
  const missedGoals = figures.filter((figure) => !judge(figure).met).length;
  const groups = Object.entries(GROUPS)
    .filter(([name]) => name !== "all")
    .map(([name, members]) => [`\`${name}\``, members.map((member) => member.name).join(", ")]);
  const parts = [
    "# Benchmarks",
    `<!-- Generated from ${RECORDINGS.map(({ file }) => file).join(", ")} by \`make bench WHAT=tables\`. The text is in bench/. -->`,
    markdownTable(summaryRows(allResults)),
    `Each was measured on a single machine, without the kernel's WireGuard. Of ${figures.length} goals on this page, ${missedGoals} are **missed**.
The sections below have the methods, and [Kilo's figures](#kilo-for-comparison).`,
    "## Recorded runs",
    SOURCES,
    markdownTable([["Run", "Machine", "Minutes", "Missed goals"], ...summaries]),
    LIMITS,
    ...runs.flatMap(({ benchmarks, results }) =>
      benchmarks.flatMap((each) => section(each, results[each.name])),
    ),
    KILO,
    RUNNING,
    markdownTable([["Group", "Benchmarks"], ...groups]),
  ];
  return `${parts.filter(Boolean).join("\n\n")}\n`;
}

function section({ name, title, method }: Benchmark, { figures, table }: Result = { figures: [] }) {
  const rows = figures.map((figure) => [
    figure.note ? `${figure.name} (${figure.note})` : figure.name,
    quantity(figure.value, figure.unit),
    `${goalText(figure)}${judge(figure).met ? "" : ", **missed**"}`,
  ]);
  return [
    `## ${title}`,
    `\`make bench WHAT=${name}\`. ${method}`,
    table && markdownTable(table),
    rows.length > 0 && markdownTable([["Figure", "Measured", "Goal"], ...rows]),
  ];
}

export function markdownTable([header = [], ...rows]: readonly (readonly string[])[]): string {
  const line = (cells: readonly string[]) => `| ${cells.join(" | ")} |`;
  return [line(header), `|${"---|".repeat(header.length)}`, ...rows.map(line)].join("\n");
}

const SOURCES = `Every Kilomesh figure on this page comes from one of these runs, each of which covers one benchmark or
[group](#running-the-benchmarks). \`make bench WHAT=RUN RECORD=1\` records one of them, and \`WHAT=all\` all. Missed goals are marked below.`;

const LIMITS = `The sections on meshmesh and the dashboard describe their own setup. In the other runs:

- The programs are the built \`kg\` and \`kgctl\`, started by \`bin/kg\` with the options that the image uses. They run in network namespaces,
  with the kernel's own routes, rules and nftables. The image has Node.js 24; Node.js 20 needs less memory.
- WireGuard is the image's wireguard-go. The kernel's WireGuard moves packets faster.
- The API server is the lab's embedded one, unless a section names kube-apiserver. It responds faster than a real one.
- CPU is the scheduler's count for all threads of a process, without child processes such as \`nft\`. Memory is the resident set.
- Times are medians where there are several samples. On a shared virtual machine they can vary by a factor of two between runs.`;

const KILO = `## Kilo, for comparison

These figures are not part of these runs. Kilo (commit 944dff5) was measured separately, on another, heavily loaded machine, with
kube-apiserver 1.34 and wireguard-go. CPU and memory are for 200 Nodes in 40 locations. Compare orders of magnitude only.

| Figure | Kilo |
|---|---|
| Cold start, CPU, two runs | 6.3 s and 103 s |
| One endpoint change, CPU in a 6 s window | 0.92 s |
| Idle with check-ins | 2.8 % of a core |
| Resident memory | 47 to 60 MB |
| Outage after a leader is cut off, three runs | 58 to 69 s |

Kilo does not recover from a leader that keeps checking in but stops forwarding.`;

const RUNNING = `## Running the benchmarks

They need root and an otherwise idle machine. \`WHAT\` takes benchmarks or groups, and \`make prove WHAT=GROUP\` is the same command.
\`API=real\` puts the labs on kube-apiserver. Each figure is printed with \`ok\` or \`MISS\`. The command fails if a count misses its goal,
a time exceeds three times its goal, a size 1.5 times, or a rate is more than 10 % too low. The CPU goals for a single change never fail it.`;
