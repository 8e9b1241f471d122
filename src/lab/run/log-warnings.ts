/** Collects the problems that kg reports: warnings in the agents' logs, and problems in `kg plan`. */
import { readFileSync } from "node:fs";
import type { Lab } from "../lab.ts";
import type { WarningReport } from "./report-schema.ts";

/** Returns the warnings and errors of all agents, with repetitions counted. */
export function logWarnings(lab: Lab): WarningReport[] {
  return lab.nodes.flatMap((node) =>
    node.kg === undefined ? [] : readWarnings(node.name, readLog(node.kg.log)),
  );
}

/** The prefix with which the agent logs that the cause of a warning is resolved. */
const OVER = /^no longer: /;

/** Parses an agent's log of JSON lines. Any other line comes from a crash, and counts as an error. */
export function readWarnings(host: string, log: string): WarningReport[] {
  const found = new Map<string, WarningReport>();
  for (const line of log.split("\n").filter((text) => text.trim() !== "")) {
    const { level, message, object } = readLine(line);
    const known = found.get(`${message.replace(OVER, "")} ${object}`);
    if (level === "warn" || level === "error") {
      const about = object === undefined ? {} : { object };
      found.set(`${message} ${object}`, {
        host,
        message,
        ...about,
        count: (known?.count ?? 0) + 1,
        over: false,
      });
    } else if (OVER.test(message) && known !== undefined) known.over = true;
  }
  return [...found.values()];
}

interface LogLine {
  readonly level: string;
  readonly message: string;
  readonly object?: string | undefined;
}

function readLine(line: string): LogLine {
  try {
    const { level, msg, object } = JSON.parse(line) as { level: string; msg: unknown; object?: unknown };
    return { level, message: String(msg), object: typeof object === "string" ? object : undefined };
  } catch {
    return { level: "error", message: line.slice(0, LONGEST_LINE) };
  }
}

/** Lines that are not JSON are truncated, because a stack trace can quote the whole bundle. */
const LONGEST_LINE = 300;

function readLog(path: string): string {
  try {
    return readFileSync(path, "utf8");
  } catch {
    return "";
  }
}
