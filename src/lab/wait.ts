/** How long the lab waits on a machine that is slower than most. */

/** The variable of the environment. */
const VARIABLE = "KILOMESH_LAB_PATIENCE";

/** How many times as long as elsewhere things may take on this machine: KILOMESH_LAB_PATIENCE, e.g. 5 in an emulated one. @default 1 */
const FACTOR = Math.max(1, Number(process.env[VARIABLE]) || 1);

/** The time that something may take on this machine which may take this long, in milliseconds, on others. What is waited for stays the same. */
export function patient(milliseconds: number): number {
  return milliseconds * FACTOR;
}
