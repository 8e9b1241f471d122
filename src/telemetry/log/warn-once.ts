/** Logs an ongoing problem once when it appears and once when it is resolved, not at every reconcile. */
import type { LogContext, Logger } from "./logger.ts";

/** The key identifies the problem. A new message or context under the same key is not logged again. */
export interface Problem {
  readonly key: string;
  /** Should be constant, with variable data in the context. */
  readonly message: string;
  readonly context?: LogContext | undefined;
}

export interface WarnOnce {
  /** Logs a warning if the problem is new. */
  raise(problem: Problem): void;
  /** Logs `no longer: …` at info level if the problem was active. */
  clear(key: string): void;
  /** Raises these problems and clears all others. */
  replace(problems: Iterable<Problem>): void;
  /** The active problems, oldest first. */
  current(): readonly Problem[];
}

/** Allows for one problem per node of a large mesh, and takes about a megabyte at most. */
const MAX_PROBLEMS = 1000;

/**
 * Give each source of problems its own instance, so that `replace` does not clear those of another.
 * @param limit further problems are dropped, with a single warning
 */
export function createWarnOnce(log: Logger, limit = MAX_PROBLEMS): WarnOnce {
  return new ProblemTracker(log, limit);
}

class ProblemTracker implements WarnOnce {
  readonly #log: Logger;
  readonly #limit: number;
  readonly #active = new Map<string, Problem>();
  #overflowLogged = false;

  constructor(log: Logger, limit: number) {
    this.#log = log;
    this.#limit = limit;
  }

  raise(problem: Problem): void {
    const isNew = !this.#active.has(problem.key);
    if (isNew && this.#active.size >= this.#limit) {
      this.#logOverflow();
      return;
    }
    this.#active.set(problem.key, problem);
    if (isNew) this.#log.warn(problem.message, problem.context);
  }

  clear(key: string): void {
    const problem = this.#active.get(key);
    if (problem === undefined) return;
    this.#active.delete(key);
    this.#overflowLogged = false;
    this.#log.info(`no longer: ${problem.message}`, problem.context);
  }

  replace(problems: Iterable<Problem>): void {
    const present = new Map<string, Problem>();
    for (const problem of problems) present.set(problem.key, problem);
    for (const key of [...this.#active.keys()]) if (!present.has(key)) this.clear(key);
    for (const problem of present.values()) this.raise(problem);
  }

  current(): readonly Problem[] {
    return [...this.#active.values()];
  }

  #logOverflow(): void {
    if (this.#overflowLogged) return;
    this.#overflowLogged = true;
    this.#log.warn("too many problems; further ones are not logged", { limit: this.#limit });
  }
}
