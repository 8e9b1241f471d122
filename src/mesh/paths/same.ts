import { SecretKey } from "../../wireguard/index.ts";

/** Deep equality of plans and their inputs. An undefined field equals a missing one, and order matters. */
export function isSame(a: unknown, b: unknown): boolean {
  if (a === b) return true;
  if (typeof a !== "object" || typeof b !== "object" || a === null || b === null) return false;
  if (a instanceof SecretKey) return b instanceof SecretKey && a.equals(b);
  if (a instanceof Map || a instanceof Set) return Symbol.iterator in b && isSame([...a], [...(b as [])]);
  if (Array.isArray(a))
    return Array.isArray(b) && a.length === b.length && a.every((item, i) => isSame(item, b[i]));
  const [left, right] = [a, b] as [Record<string, unknown>, Record<string, unknown>];
  for (const key in left) if (!isSame(left[key], right[key])) return false;
  for (const key in right) if (right[key] !== undefined && left[key] === undefined) return false;
  return true;
}
