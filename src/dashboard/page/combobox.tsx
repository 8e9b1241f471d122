/** A text field with suggestions. The focus stays in the field while the arrow keys move through them. */
import type { Ref } from "preact";
import { useId, useState } from "preact/hooks";
import { numberText } from "./format.ts";
import type { Result } from "./search.ts";
import { Icon } from "./widgets.tsx";

const MAX_SUGGESTIONS = 8;

interface Props {
  readonly label: string;
  readonly placeholder: string;
  readonly value: string;
  readonly results: readonly Result[];
  readonly inputRef?: Ref<HTMLInputElement>;
  readonly shortcut?: string;
  readonly onInput: (value: string) => void;
  readonly onPick: (result: Result) => void;
}

export function Combobox({ label, placeholder, value, results, inputRef, shortcut, onInput, onPick }: Props) {
  const id = useId();
  /** The highlighted suggestion. Undefined while the list is closed. */
  const [cursor, setCursor] = useState<number>();
  const shown = results.slice(0, MAX_SUGGESTIONS);
  const isExpanded = cursor !== undefined && shown.length > 0;
  const active = Math.min(cursor ?? 0, shown.length - 1);
  const pick = (result: Result | undefined) => {
    if (result === undefined) return;
    setCursor(undefined);
    onPick(result);
  };
  const onKeyDown = (event: KeyboardEvent) => {
    if (event.isComposing) return;
    if (event.key === "ArrowDown" || event.key === "ArrowUp") {
      const step = event.key === "ArrowDown" ? 1 : shown.length - 1;
      setCursor(isExpanded ? (active + step) % shown.length : 0);
    } else if (event.key === "Enter" && (isExpanded || value !== "")) {
      pick(shown[active]);
    } else if (event.key === "Escape" && (isExpanded || value !== "")) {
      setCursor(undefined);
      onInput("");
    } else return;
    event.preventDefault();
  };
  const omitted = results.length - shown.length;
  const note =
    shown.length === 0 ? value.trim() && "No matches" : omitted > 0 && `and ${numberText(omitted)} more`;
  return (
    <div class="combobox">
      <Icon name="search" />
      <input
        ref={inputRef ?? null}
        type="text"
        role="combobox"
        aria-label={label}
        aria-autocomplete="list"
        aria-expanded={isExpanded}
        aria-controls={id}
        aria-activedescendant={isExpanded ? `${id}-${active}` : undefined}
        aria-keyshortcuts={shortcut}
        autocomplete="off"
        spellcheck={false}
        placeholder={placeholder}
        value={value}
        onInput={({ currentTarget }) => {
          setCursor(0);
          onInput(currentTarget.value);
        }}
        onClick={() => setCursor(0)}
        onBlur={() => setCursor(undefined)}
        onKeyDown={onKeyDown}
      />
      {shortcut && value === "" && <kbd>{shortcut}</kbd>}
      <div class="suggestions" hidden={cursor === undefined || !(isExpanded || note)}>
        <div id={id} role="listbox" aria-label="Suggestions" hidden={!isExpanded}>
          {isExpanded &&
            shown.map((result, index) => (
              <div
                id={`${id}-${index}`}
                role="option"
                tabIndex={-1}
                aria-selected={index === active}
                onMouseDown={(event) => {
                  // The field would lose the focus and close the list before a click.
                  event.preventDefault();
                  pick(result);
                }}
              >
                <bdi>{result.label}</bdi> <span class="muted">{result.hint}</span>
              </div>
            ))}
        </div>
        <p class="muted" aria-live="polite">
          {note}
        </p>
      </div>
    </div>
  );
}
