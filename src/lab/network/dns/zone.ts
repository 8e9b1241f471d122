/** What the lab's name server answers, as the file says in which it is told. */

export interface Zone {
  /** How the server is: it answers, refuses, says that it failed, or keeps silent. */
  readonly mood: Mood;
  /** Milliseconds that every answer takes. */
  readonly slow: number;
  /** By name, in small letters: the addresses of each question in turn, then from the start again. An empty list: there is no such name. */
  readonly names: Readonly<Record<string, readonly (readonly string[])[]>>;
  /** Counts the changes of the names: with each of them all turns begin anew. */
  readonly edition: number;
}

export type Mood = (typeof MOODS)[number];

export const MOODS = ["well", "refused", "failing", "silent"] as const;

export const EMPTY_ZONE: Zone = { mood: "well", slow: 0, names: {}, edition: 0 };
