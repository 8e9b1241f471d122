import { closest, distance } from "fastest-levenshtein";

/**
 * Returns ` (did you mean NAME?)` if `typed` looks like a typo of a known name, otherwise an empty string.
 */
export function didYouMean(typed: string, known: readonly string[]): string {
  if (known.length === 0) return "";
  const nearest = closest(typed, [...known]);
  // Allow one edit for every three letters, and at least two, which a transposition takes. At least one
  // letter must match.
  const most = Math.min(Math.max(2, Math.floor(typed.length / 3)), typed.length - 1);
  return distance(typed, nearest) <= most ? ` (did you mean ${nearest}?)` : "";
}
