/** The lab's errors. Messages have the form "cannot X: reason", and `code` is stable. */
import { printable } from "../text/index.ts";

export type LabErrorCode =
  | "scenario"
  | "command"
  | "namespace"
  | "process"
  | "cni"
  | "timeout"
  | "missing"
  | "measurement";

export class LabError extends Error {
  readonly code: LabErrorCode;

  constructor(code: LabErrorCode, message: string, options?: { cause?: unknown }) {
    super(message, options);
    this.name = new.target.name;
    this.code = code;
  }

  /** A message may end with a program's log. Text from a scenario file belongs in a `ScenarioError`. */
  get lines(): string[] {
    return this.message.split("\n");
  }
}

/** An invalid scenario, such as one with a duplicate name or an address outside its LAN. */
export class ScenarioError extends LabError {
  constructor(message: string) {
    super("scenario", printable(message));
  }
}

/** A command exited with a non-zero status. */
export class CommandError extends LabError {
  readonly status: number;
  readonly output: string;

  constructor(what: string, status: number, output: string) {
    super("command", `cannot run ${what}: status ${status} (${output.trim() || "no output"})`);
    this.status = status;
    this.output = output;
  }
}

/** A measurement stalled or ended early. Its result is meaningless and must not count as a success. */
export class MeasurementError extends LabError {
  readonly reason: string;

  constructor(what: string, reason: string) {
    super("measurement", `cannot measure: ${what} ${reason}`);
    this.reason = reason;
  }
}
