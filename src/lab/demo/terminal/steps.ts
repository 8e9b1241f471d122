/** Progress output for a sequence of steps that the user can interrupt. */

export interface Steps {
  /** Ends the current step and starts a new one. */
  begin(title: string): void;
  /** Updates the progress of the current step. */
  note(progress: string): void;
  end(): void;
}

/**
 * Makes one line of each step.
 * @param write receives the line whenever it changes; `isFinal` marks the end of the step
 * @param now a monotonic clock in milliseconds
 */
export function terminalSteps(write: (line: string, isFinal: boolean) => void, now: () => number): Steps {
  let title: string | undefined;
  let progress = "";
  let started = 0;

  const show = (ending: string, isFinal: boolean): void =>
    write(`  ${title}${progress === "" ? "" : ` ${progress}`}${ending}`, isFinal);
  const end = (): void => {
    if (title === undefined) return;
    show(`  ${((now() - started) / 1000).toFixed(1)} s`, true);
    title = undefined;
    progress = "";
  };

  return {
    begin: (next) => {
      end();
      title = next;
      started = now();
      show(" …", false);
    },
    note: (text) => {
      progress = text;
      show(" …", false);
    },
    end,
  };
}

/** Suppresses all further output once the signal aborts. */
export function stepsUntil(signal: AbortSignal, steps: Steps): Steps {
  const unless = (show: () => void): void => {
    if (!signal.aborted) show();
  };
  return {
    begin: (title) => unless(() => steps.begin(title)),
    note: (progress) => unless(() => steps.note(progress)),
    end: () => unless(() => steps.end()),
  };
}
