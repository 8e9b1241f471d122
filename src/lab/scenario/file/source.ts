/** Parses YAML, including JSON, and records the line of every key and element. */
import { constructFromEvents, EVENT_ID, type Event, getScalarValue, YAMLException } from "js-yaml";
import { describeFalseSpace, parseSyntax, YamlError } from "../../../kube/yaml/index.ts";
import { type KeyPath, Violation } from "./violation.ts";

export interface Source {
  readonly value: unknown;
  /** The one-based line of a key or element, or of its closest ancestor if it is missing. */
  lineOf(path: KeyPath): number;
}

/** Larger than any scenario that can be built. Nested or circular aliases can expand without limit. */
const MAX_VALUES = 100_000;

/**
 * The syntax and its errors are those of `kg plan`. The values follow YAML 1.2, unlike those of a manifest, so
 * `off` and `no` are words.
 * @throws Violation if the text cannot be parsed, or expands to too many values
 */
export function readSource(text: string): Source {
  try {
    const { source, events } = parseSyntax(text, 1);
    const [value, ...more] = constructFromEvents(events, { source }).filter((document) => document !== null);
    if (value === undefined) throw new Violation([], "is empty", 1);
    if (more.length > 0) throw new Violation([], "has several YAML documents; keep one scenario", 1);
    checkSize(value);
    const { offsets } = new OffsetIndex(source, events);
    return { value, lineOf: (path) => lineAt(source, nearest(offsets, path)) };
  } catch (cause) {
    if (!(cause instanceof YamlError || cause instanceof YAMLException)) throw cause;
    const line = cause instanceof YamlError ? cause.line : (cause.mark?.line ?? 0) + 1;
    throw new Violation([], `is neither YAML nor JSON: ${cause.reason}`, line);
  }
}

/** YAML reads a character that looks like a space as part of a key or value, which is then invalid. */
export function falseSpaces(text: string): Violation[] {
  const found = text.split("\n").map((line) => describeFalseSpace(line.replace(/(^| )#.*/, "")));
  const index = found.findIndex(Boolean);
  return index < 0 ? [] : [new Violation([], `has ${found[index]}; replace it with a space`, index + 1)];
}

function checkSize(value: unknown): void {
  const waiting = [value];
  for (let count = 1; waiting.length > 0; count += 1) {
    if (count > MAX_VALUES)
      throw new Violation([], `has more than ${MAX_VALUES} values after expanding aliases`);
    const next = waiting.pop();
    if (typeof next === "object" && next !== null) for (const part of Object.values(next)) waiting.push(part);
  }
}

function nearest(offsets: ReadonlyMap<string, number>, path: KeyPath): number {
  for (let length = path.length; length > 0; length -= 1) {
    const offset = offsets.get(JSON.stringify(path.slice(0, length)));
    if (offset !== undefined) return offset;
  }
  return 0;
}

function lineAt(text: string, offset: number): number {
  return text.slice(0, offset).split("\n").length;
}

/** Walks the parser's events and maps each key path to its offset in the text. */
class OffsetIndex {
  /** Keyed by the path as JSON. */
  readonly offsets = new Map<string, number>();
  readonly #text: string;
  readonly #events: readonly Event[];
  #next = 0;

  constructor(text: string, events: readonly Event[]) {
    this.#text = text;
    this.#events = events;
    while (this.#next < events.length) this.#node([]);
  }

  /** Consumes a node and its children. Returns the value of a scalar. */
  #node(path: KeyPath): string | undefined {
    const event = this.#take();
    switch (event?.type) {
      case EVENT_ID.SCALAR:
        this.#record(path, event.valueStart);
        return getScalarValue(this.#text, event);
      case EVENT_ID.SEQUENCE:
        this.#record(path, event.start);
        for (let index = 0; this.#hasNext(); index += 1) this.#node([...path, index]);
        return undefined;
      case EVENT_ID.MAPPING:
        this.#record(path, event.start);
        while (this.#hasNext()) this.#pair(path);
        return undefined;
      case EVENT_ID.DOCUMENT:
        while (this.#hasNext()) this.#node(path);
        return undefined;
      default:
        return undefined;
    }
  }

  #pair(path: KeyPath): void {
    const key = this.#events[this.#next];
    const text = this.#node(["", ...path]) ?? "";
    if (key?.type === EVENT_ID.SCALAR) this.#record([...path, text], key.valueStart);
    this.#node([...path, text]);
  }

  /** Keeps the first offset, so that a mapping entry points at its key. */
  #record(path: KeyPath, offset: number): void {
    const id = JSON.stringify(path);
    if (!this.offsets.has(id)) this.offsets.set(id, offset);
  }

  #take(): Event | undefined {
    this.#next += 1;
    return this.#events[this.#next - 1];
  }

  /** Whether the current collection has another element. If not, consumes its end event. */
  #hasNext(): boolean {
    const event = this.#events[this.#next];
    if (event !== undefined && event.type !== EVENT_ID.POP) return true;
    this.#next += 1;
    return false;
  }
}
