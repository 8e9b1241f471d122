/** Converts any value to bounded JSON that is safe to log. */

/** The total for all strings. Container runtimes split lines at 16 KiB, and the pieces are not valid JSON. */
const MAX_CHARACTERS = 12_000;
/** Keeps a single string from using up the whole budget. */
const MAX_STRING_LENGTH = 4096;
/** For lists and objects. It is enough for the peers of a large location, but not for a whole mesh. */
const MAX_ELEMENTS = 100;
/** A plan is five levels deep. */
const MAX_DEPTH = 6;
/** Kilomesh's own errors have up to four. */
const MAX_CAUSES = 8;

export type LogValue = string | number | boolean | null | LogValue[] | { [name: string]: LogValue };

/**
 * Never throws, and marks whatever it truncates.
 *
 * An object's `toJSON` is respected, which keeps secret keys hidden. Binary data shows only its length. An
 * error shows its message, code and causes. An error without a code is unexpected and also shows its stack.
 */
export function logValue(value: unknown): LogValue {
  return new Renderer().render(value) ?? null;
}

class Renderer {
  #charactersLeft = MAX_CHARACTERS;
  /** The objects that contain the current value, outermost first. */
  readonly #path: object[] = [];

  /** Returns undefined for a value that should be omitted. */
  render(value: unknown): LogValue | undefined {
    switch (typeof value) {
      case "string":
        return this.#text(value);
      case "boolean":
        return value;
      case "number":
        return Number.isFinite(value) ? value : String(value);
      case "bigint":
        return this.#text(String(value));
      case "undefined":
        return undefined;
      case "object":
        return value === null ? null : this.#object(value);
      default:
        return `(${typeof value})`;
    }
  }

  #object(value: object): LogValue | undefined {
    if (this.#path.includes(value)) return "(circular)";
    if (this.#path.length >= MAX_DEPTH) return "(deep)";
    this.#path.push(value);
    try {
      return this.#content(value);
    } catch {
      return "(unprintable)";
    } finally {
      this.#path.pop();
    }
  }

  #content(value: object): LogValue | undefined {
    if (value instanceof Error) return this.#error(value);
    if (ArrayBuffer.isView(value) || value instanceof ArrayBuffer) return `(${value.byteLength} bytes)`;
    if (hasToJson(value)) return this.render(value.toJSON());
    if (value instanceof Map) return this.#fields([...value].map(([key, of]) => [String(key), of]));
    if (Array.isArray(value) || value instanceof Set) return this.#list([...value]);
    return this.#fields(Object.entries(value));
  }

  #error(error: Error): LogValue {
    const fields: { [name: string]: LogValue } = { message: this.#text(error.message) };
    const code = "code" in error ? error.code : undefined;
    if (typeof code === "string" || typeof code === "number") fields.code = code;
    else fields.stack = this.#text(error.stack ?? error.name);
    if (error instanceof AggregateError) fields.errors = this.#list(error.errors);
    const causes = this.#causes(error);
    if (causes.length > 0) fields.causes = causes;
    return fields;
  }

  /** Lists the causes, nearest first. Errors are reduced to their message. */
  #causes(error: Error): LogValue[] {
    const causes: LogValue[] = [];
    const seen = new Set<unknown>([error]);
    let cause = error.cause;
    while (cause !== undefined && !seen.has(cause)) {
      if (causes.length === MAX_CAUSES) return [...causes, "(more)"];
      seen.add(cause);
      if (!(cause instanceof Error)) return [...causes, this.render(cause) ?? null];
      causes.push(this.#text(cause.message));
      cause = cause.cause;
    }
    return causes;
  }

  #list(values: readonly unknown[]): LogValue {
    const shown: LogValue[] = [];
    for (const value of values) {
      if (shown.length === MAX_ELEMENTS || this.#charactersLeft <= 0) break;
      this.#charactersLeft -= 1;
      shown.push(this.render(value) ?? null);
    }
    const more = values.length - shown.length;
    return more > 0 ? [...shown, `(${more} more)`] : shown;
  }

  #fields(entries: readonly (readonly [string, unknown])[]): LogValue {
    const shown: [string, LogValue][] = [];
    let seen = 0;
    for (const [name, value] of entries) {
      if (seen === MAX_ELEMENTS || this.#charactersLeft <= 0) break;
      seen += 1;
      const label = this.#text(name);
      const rendered = this.render(value);
      if (rendered !== undefined) shown.push([label, rendered]);
    }
    if (entries.length > seen) shown.push(["(more)", entries.length - seen]);
    return Object.fromEntries(shown);
  }

  #text(text: string): string {
    const limit = Math.max(0, Math.min(MAX_STRING_LENGTH, this.#charactersLeft));
    this.#charactersLeft -= Math.min(text.length, limit) + 1;
    return text.length <= limit ? text : `${text.slice(0, limit)}… (${text.length - limit} more)`;
  }
}

function hasToJson(value: object): value is { toJSON(): unknown } {
  return "toJSON" in value && typeof value.toJSON === "function";
}
