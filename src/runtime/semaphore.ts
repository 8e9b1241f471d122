/** A FIFO semaphore. */
export class Semaphore {
  #free: number;
  readonly #waiting: (() => void)[] = [];

  constructor(permits: number) {
    this.#free = permits;
  }

  /**
   * Runs `action` for all items concurrently, but queues only one item at a time. Queueing half a million
   * would take 600 MB and starve other callers. Rejects with the first error after all items have finished.
   */
  async runAll<Item>(items: readonly Item[], action: (item: Item) => Promise<void>): Promise<void> {
    const running = new Set<Promise<unknown>>();
    const errors: unknown[] = [];
    for (const item of items) {
      await this.#acquire();
      const task = action(item)
        .catch((error: unknown) => errors.push(error))
        .finally(() => {
          running.delete(task);
          this.#release();
        });
      running.add(task);
    }
    await Promise.all(running);
    if (errors.length > 0) throw errors[0];
  }

  /** Runs `action` once a permit is free. */
  async run<T>(action: () => Promise<T>): Promise<T> {
    await this.#acquire();
    try {
      return await action();
    } finally {
      this.#release();
    }
  }

  async #acquire(): Promise<void> {
    if (this.#free > 0) this.#free -= 1;
    else await new Promise<void>((resolve) => this.#waiting.push(resolve));
  }

  #release(): void {
    const next = this.#waiting.shift();
    if (next === undefined) this.#free += 1;
    else next();
  }
}
