/**
 * Removes key material from everything that the dashboard sends. No field of its models holds a key, but
 * messages quote annotations, kernel errors and responses, which can. Pure.
 */

const REDACTED = "[redacted]";

/** A WireGuard key has 44 characters in base64. Shorter runs count too, because a key may have been cut off. */
const MIN_LENGTH = 32;

const PEM_OR_JWT = /-----BEGIN [\s\S]*?(?:-----END [^-]*-----|$)|\beyJ[\w-]{8,}\.[\w.-]+/g;
const BASE64_RUN = new RegExp(`[A-Za-z0-9+/]{${MIN_LENGTH},}={0,2}`, "g");

/** Returns the same object where nothing is removed, because a status can take megabytes. */
export function redact<T>(value: T): T {
  if (typeof value === "string") return (value.length < MIN_LENGTH ? value : redactText(value)) as T;
  if (typeof value !== "object" || value === null) return value;
  if (Array.isArray(value)) {
    const items = value.map(redact);
    return items.every((item, index) => item === value[index]) ? value : (items as T);
  }
  let copy = value;
  for (const field in value) {
    const redacted = redact(value[field]);
    if (redacted !== value[field]) copy = { ...copy, [field]: redacted };
  }
  return copy;
}

function redactText(text: string): string {
  return text.replace(PEM_OR_JWT, REDACTED).replace(BASE64_RUN, (run) => (isKeyLike(run) ? REDACTED : run));
}

/** Object names have no capitals, and reasons in camel case have no digits. WireGuard's socket uses hex. */
function isKeyLike(run: string): boolean {
  return run.endsWith("=") || (/[A-Z]/.test(run) && /[0-9+/]/.test(run)) || /[0-9a-f]{64}/.test(run);
}
