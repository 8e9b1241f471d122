/**
 * Runs jobs in parallel, in order of the list as far as their dependencies and locks allow.
 * A job that is ready but lacks slots holds back those after it, so that heavy jobs do not starve.
 *
 * @param jobs `{ weight?, lock?, after? }`; `after` lists jobs that must have ended first
 * @param slots limit for the summed weights of running jobs; a heavier job runs alone
 * @param run runs one job
 */
export async function schedule(jobs, slots, run) {
  const waiting = new Set(jobs);
  const running = new Map();
  const isReady = ({ after = [], lock }) =>
    after.every((other) => !waiting.has(other) && !running.has(other)) &&
    (lock === undefined || [...running.keys()].every((other) => other.lock !== lock));
  const fits = (job) =>
    running.size === 0 || [job, ...running.keys()].reduce((sum, { weight = 1 }) => sum + weight, 0) <= slots;

  while (waiting.size + running.size > 0) {
    const next = [...waiting].find(isReady);
    if (next !== undefined && fits(next)) {
      waiting.delete(next);
      running.set(
        next,
        run(next).finally(() => running.delete(next)),
      );
    } else {
      await Promise.race(running.values());
    }
  }
}
