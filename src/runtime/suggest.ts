/** Suggestions for misspelled names in error messages. */
import { closest, distance } from "fastest-levenshtein";

/** Returns ` (did you mean NAME?)` if a known name is close to `typed`, and otherwise an empty string. */
export function didYouMean(typed: string, known: readonly string[], prefix = ""): string {
  if (known.length === 0) return "";
  const nearest = closest(typed, [...known]);
  // Allows one wrong letter in three, or one transposition, which counts as two edits.
  const maxEdits = Math.min(Math.max(2, Math.floor(typed.length / 3)), typed.length - 1);
  return distance(typed, nearest) <= maxEdits ? ` (did you mean ${prefix}${nearest}?)` : "";
}
