/**
 * Builds JSON values from the parser's events. js-yaml's own constructor differs from kubectl in the precedence
 * of merge keys, rejects unknown tags, and does not bound what aliases expand to.
 */
import { EVENT_ID, type Event, getScalarValue, SCALAR_STYLE, type ScalarEvent } from "js-yaml";
import { resolveScalar, type Scalar } from "./scalars.ts";
import { describeFalseSpace, SLASH_COMMENT, YamlError } from "./syntax.ts";

/** Aliases share their value, so these only protect code that walks, copies or writes the result. */
const MAX_ALIASED_VALUES = 1_000_000;
const MAX_ALIASED_CHARACTERS = 16_000_000;

const TAG_TYPES: Readonly<Record<string, string>> = {
  bool: "boolean",
  int: "number",
  float: "number",
  null: "object",
};

type Mapping = Record<string, unknown>;

/** Reports what kubectl accepts, but is probably a mistake. */
export type Warn = (line: number, reason: string) => void;

export class ValueBuilder {
  readonly #source: string;
  readonly #events: readonly Event[];
  readonly #warn: Warn | undefined;
  readonly #anchors = new Map<string, { value: unknown; size: number; characters: number }>();
  /** The first event starts the document. */
  #next = 1;
  #position = 0;
  #aliased = 0;
  /** Of all scalars so far, including those that aliases repeat. */
  #characters = 0;
  #aliasedCharacters = 0;
  #line: number;
  #lineStart = 0;

  constructor(source: string, events: readonly Event[], firstLine: number, warn?: Warn) {
    this.#source = source;
    this.#events = events;
    this.#line = firstLine;
    this.#warn = warn;
  }

  /** Builds the next value. @throws YamlError */
  value(): unknown {
    const sizeBefore = this.#next + this.#aliased;
    const charactersBefore = this.#characters;
    const event = this.#events[this.#next++];
    if (event === undefined || !("anchorStart" in event)) return null;
    const anchor = event.anchorStart < 0 ? "" : this.#source.slice(event.anchorStart, event.anchorEnd);
    if (event.type === EVENT_ID.ALIAS) return this.#alias(anchor, event.anchorStart);
    let value: unknown;
    if (event.type === EVENT_ID.SCALAR) value = this.#scalar(event);
    else value = event.type === EVENT_ID.MAPPING ? this.#mapping() : this.#sequence();
    if (anchor !== "")
      this.#anchors.set(anchor, {
        value,
        size: this.#next + this.#aliased - sizeBefore,
        characters: this.#characters - charactersBefore,
      });
    return value;
  }

  #alias(name: string, position: number): unknown {
    this.#position = position;
    const { value, size, characters } =
      this.#anchors.get(name) ??
      this.#fail("an alias has no anchor before it; quote a value that starts with *");
    this.#aliased += size;
    if (this.#aliased > MAX_ALIASED_VALUES) this.#fail(`aliases expand to over ${MAX_ALIASED_VALUES} values`);
    this.#characters += characters;
    this.#aliasedCharacters += characters;
    if (this.#aliasedCharacters > MAX_ALIASED_CHARACTERS)
      this.#fail(`aliases expand to over ${MAX_ALIASED_CHARACTERS} characters`);
    return value;
  }

  #scalar(event: ScalarEvent): Scalar {
    this.#position = Math.max(this.#position, event.valueStart, event.tagStart);
    const text = getScalarValue(this.#source, event);
    this.#characters += text.length;
    let value: Scalar = text;
    if (event.tagStart >= 0) value = this.#tagged(text, this.#source.slice(event.tagStart, event.tagEnd));
    else if (event.style === SCALAR_STYLE.PLAIN) value = resolveScalar(text);
    return Number.isNaN(value) ? this.#fail("JSON has no infinity or NaN; put the value in quotes") : value;
  }

  /** An unknown tag leaves a string. */
  #tagged(text: string, tag: string): Scalar {
    const name = /^!(?:!|<tag:yaml\.org,2002:)(binary|bool|int|float|null)>?$/.exec(tag)?.[1];
    if (name === undefined) {
      if (!/^!(?:$|!|<)/.test(tag))
        this.#warn?.(this.#currentLine(), "a tag is ignored; quote a value that starts with !");
      return text;
    }
    if (name === "binary") return Buffer.from(text, "base64").toString();
    const value = resolveScalar(text);
    return typeof value === TAG_TYPES[name]
      ? value
      : this.#fail(`the value does not match its tag !!${name}`);
  }

  #sequence(): unknown[] {
    const items: unknown[] = [];
    while (!this.#closes()) items.push(this.value());
    return items;
  }

  /** A later entry replaces an earlier one, also if it comes from a merge key. */
  #mapping(): Mapping {
    const mapping: Mapping = {};
    let merged: Set<string> | undefined;
    while (!this.#closes()) {
      const event = this.#events[this.#next];
      const isPlain = event?.type === EVENT_ID.SCALAR && event.style === SCALAR_STYLE.PLAIN;
      const key = this.value();
      if (typeof key === "object")
        this.#fail("a key is empty, a list or a mapping; is this an unrendered template?");
      if (key === "<<" && isPlain) {
        merged ??= new Set();
        this.#merge(mapping, merged);
        continue;
      }
      const name = String(key);
      // In braces, js-yaml would join such a comment to the key on the next line.
      if (isPlain && /^\/[/*].* "/.test(name)) this.#fail(SLASH_COMMENT);
      if (this.#warn !== undefined) {
        if (!merged?.delete(name) && Object.hasOwn(mapping, name))
          this.#warn(this.#currentLine(), "this key is repeated, and only its last value counts");
        const found = describeFalseSpace(name);
        if (found !== undefined) this.#warn(this.#currentLine(), `${found} is read as part of the key`);
      }
      setField(mapping, name, this.value());
    }
    return mapping;
  }

  #merge(mapping: Mapping, merged: Set<string>): void {
    // In a list of mappings, the first one wins.
    for (const source of [this.value()].flat().reverse()) {
      if (typeof source !== "object" || source === null || Array.isArray(source))
        this.#fail("<< needs a mapping or a list of mappings");
      for (const [name, value] of Object.entries(source)) {
        if (!merged.has(name) && Object.hasOwn(mapping, name) && mapping[name] !== value)
          this.#warn?.(this.#currentLine(), "<< replaces a key above it; move << to the top of the mapping");
        setField(mapping, name, value);
        merged.add(name);
      }
    }
  }

  #closes(): boolean {
    const closes = this.#events[this.#next]?.type === EVENT_ID.POP;
    if (closes) this.#next++;
    return closes;
  }

  /** Positions only grow, so counting resumes where it stopped. */
  #currentLine(): number {
    for (;;) {
      const end = this.#source.indexOf("\n", this.#lineStart);
      if (end < 0 || end >= this.#position) return this.#line;
      this.#line++;
      this.#lineStart = end + 1;
    }
  }

  #fail(reason: string): never {
    throw new YamlError(this.#currentLine(), reason);
  }
}

function setField(mapping: Mapping, name: string, value: unknown): void {
  // Assigning to __proto__ would replace the prototype.
  if (name !== "__proto__") mapping[name] = value;
  else Object.defineProperty(mapping, name, { value, enumerable: true, writable: true, configurable: true });
}
