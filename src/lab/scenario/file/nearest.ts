/** Guesses which name was meant. */
import { closest, distance } from "fastest-levenshtein";

/** ` (did you mean NAME?)` for the known name that fewest edits turn `typed` into, when those are few enough to be a slip; else nothing. */
export function didYouMean(typed: string, known: readonly string[]): string {
  if (known.length === 0) return "";
  const nearest = closest(typed, [...known]);
  // One letter wrong of every three is a slip; more is another word. Neighbours that changed places count as two. One letter at least is right.
  const most = Math.min(Math.max(2, Math.floor(typed.length / 3)), typed.length - 1);
  return distance(typed, nearest) <= most ? ` (did you mean ${nearest}?)` : "";
}
