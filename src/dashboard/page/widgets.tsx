/** The small components that the header, the details and the tables share. */
import type { ComponentChildren } from "preact";
import { useEffect, useId, useState } from "preact/hooks";
import type { Reading } from "../api/index.ts";
import type { Answer } from "./client.ts";
import { agoText, locationText, numberText, UNKNOWN } from "./format.ts";
import { usePage } from "./hooks.ts";
import { isSameSelection, type Selection } from "./selection.ts";
import type { Tone } from "./states.ts";
import { select } from "./view-state.ts";

const RING = "M8 1.75a6.25 6.25 0 1 0 0 12.5a6.25 6.25 0 0 0 0-12.5";

/** Each tone has its own shape, so that no state depends on colour alone. */
const ICONS = {
  ok: "M3 8.5l3.25 3.25L13 4.5",
  neutral: "M4 8h8",
  warning: "M8 2L1.5 13.5h13zM8 6.5v3M8 11.5v.01",
  error: `${RING}M5.75 5.75l4.5 4.5M10.25 5.75l-4.5 4.5`,
  unknown: "M5.25 5.5a2.75 2.75 0 1 1 4.25 2.3c-.9.6-1.5 1-1.5 2.2M8 13v.01",
  outdated: `${RING}M8 4.5V8l2.25 1.5`,
  close: "M4 4l8 8M12 4l-8 8",
  search: "M7 2.5a4.5 4.5 0 1 0 0 9a4.5 4.5 0 0 0 0-9M10.5 10.5l3 3",
  locked: "M3.5 7h9v6.5h-9zM5.5 7V5a2.5 2.5 0 0 1 5 0v2",
  unlocked: "M3.5 7h9v6.5h-9zM5.5 7V4.5a2.5 2.5 0 0 1 4.8-1",
  dark: "M13.5 9.5A5.75 5.75 0 1 1 6.5 2.5a5 5 0 0 0 7 7",
  light:
    "M8 5.25a2.75 2.75 0 1 0 0 5.5a2.75 2.75 0 0 0 0-5.5M8 1v1.5M8 13.5V15M1 8h1.5M13.5 8H15M3 3l1 1M12 12l1 1M3 13l1-1M12 4l1-1",
  mesh: "M8 1.5a1.75 1.75 0 1 0 .01 0M3 10.5a1.75 1.75 0 1 0 .01 0M13 10.5a1.75 1.75 0 1 0 .01 0M7 5L4 10.5M9 5l3 5.5M5 12.25h6",
} as const;

type IconName = keyof typeof ICONS;

export function Icon({ name }: { name: IconName }) {
  return (
    <svg class="icon" viewBox="0 0 16 16" aria-hidden="true">
      <path d={ICONS[name]} />
    </svg>
  );
}

export function IconButton(props: { icon: IconName; label: string; onClick: () => void }) {
  return (
    <button
      type="button"
      class="icon-button"
      aria-label={props.label}
      title={props.label}
      onClick={props.onClick}
    >
      <Icon name={props.icon} />
    </button>
  );
}

export function Badge(props: { tone: Tone; icon?: IconName; children: ComponentChildren }) {
  return (
    <span class={`badge tone-${props.tone}`}>
      <Icon name={props.icon ?? props.tone} />
      {props.children}
    </span>
  );
}

export function Notice({ tone, children }: { tone: Tone; children: ComponentChildren }) {
  return (
    <div class={`notice tone-${tone}`}>
      <Icon name={tone} />
      <div>{children}</div>
    </div>
  );
}

export function Muted({ children }: { children: ComponentChildren }) {
  return <span class="muted">{children}</span>;
}

/** A formatted number, which is muted if it is unknown. */
export function Figure({ text }: { text: string }) {
  return <span class={text === UNKNOWN ? "muted" : "figure"}>{text}</span>;
}

/** A message from kgctl, in which backticks mark commands and settings. */
export function Message({ text }: { text: string }) {
  return <bdi>{text.split(/`([^`]+)`/).map((part, index) => (index % 2 ? <code>{part}</code> : part))}</bdi>;
}

/** How long ago a time on kgctl's clock was. It keeps counting without updates. */
export function Ago({ time }: { time: number | undefined }) {
  const { clockOffset } = usePage().stream;
  const [, tick] = useState(0);
  useEffect(() => {
    const timer = setInterval(() => tick((count) => count + 1), 1_000);
    return () => clearInterval(timer);
  }, []);
  const seconds = time === undefined ? undefined : (Date.now() + clockOffset - time) / 1_000;
  // Otherwise a screen reader would repeat an alert every second.
  return <span aria-live="off">{agoText(seconds)}</span>;
}

export function selectionText(selection: Selection): string {
  if (selection.kind === "Tunnel") return selection.ends.map(({ name }) => name).join(" ↔ ");
  return selection.kind === "Location" ? locationText(selection.name) : selection.name;
}

/** Selects something. With Shift, it becomes the second end of a path. */
export function Link({ to, children }: { to: Selection; children?: ComponentChildren }) {
  const { state, navigate } = usePage();
  return (
    <button
      type="button"
      class="link"
      title={selectionText(to)}
      aria-current={isSameSelection(state.selection, to) || undefined}
      onClick={({ shiftKey }) => navigate((before) => select(before, to, shiftKey))}
    >
      {children ?? selectionText(to)}
    </button>
  );
}

const FIRST_ITEMS = 10;
const MORE_ITEMS = 50;

/** A few items in running text, and more on request. */
export function Inline<T>(props: {
  items: readonly T[];
  limit?: number;
  children: (item: T) => ComponentChildren;
}) {
  const { items, children } = props;
  const [extra, setExtra] = useState(0);
  const limit = (props.limit ?? 3) + extra;
  if (items.length === 0) return <Muted>none</Muted>;
  return (
    <span class={extra > 0 ? "expanded" : undefined}>
      {items.slice(0, limit).map((item, index) => [index > 0 && ", ", children(item)])}{" "}
      {items.length > limit && (
        <button type="button" class="link muted" onClick={() => setExtra(extra + MORE_ITEMS)}>
          and {numberText(items.length - limit)} more
        </button>
      )}
    </span>
  );
}

export function NodeLinks({ names }: { names: readonly string[] }) {
  return <Inline items={names}>{(name) => <Link to={{ kind: "Node", name }} />}</Inline>;
}

export function Addresses({ items, limit = 2 }: { items: readonly (string | undefined)[]; limit?: number }) {
  return (
    <Inline items={items.filter(Boolean)} limit={limit}>
      {(address) => <span class="address">{address}</span>}
    </Inline>
  );
}

/** A list that grows on request. Items are keyed, so that an update does not move the focus to another. */
export function CappedList<T>(props: {
  items: readonly T[];
  class: "rows" | "cards";
  keyOf: (item: T) => string;
  children: (item: T) => ComponentChildren;
}) {
  const [limit, setLimit] = useState(FIRST_ITEMS);
  const hidden = props.items.length - limit;
  if (props.items.length === 0) return null;
  return (
    <>
      <ul class={props.class}>
        {props.items.slice(0, limit).map((item) => (
          <li key={props.keyOf(item)}>{props.children(item)}</li>
        ))}
      </ul>
      {hidden > 0 && (
        <button type="button" class="more" onClick={() => setLimit(limit + MORE_ITEMS)}>
          {hidden > MORE_ITEMS ? `Show ${MORE_ITEMS} more of ${numberText(hidden)}` : `Show ${hidden} more`}
        </button>
      )}
    </>
  );
}

export function Section(props: { title: string; aside?: ComponentChildren; children: ComponentChildren }) {
  const id = useId();
  return (
    <section aria-labelledby={id}>
      <div class="section-title">
        <h3 id={id}>{props.title}</h3>
        <Muted>{props.aside}</Muted>
      </div>
      {props.children}
    </section>
  );
}

/** Leaves out the fields that are undefined or false. */
export function Fields({ fields }: { fields: Readonly<Record<string, ComponentChildren>> }) {
  const present = Object.entries(fields).filter(([, value]) => value !== undefined && value !== false);
  return (
    <dl class="fields">
      {present.map(([name, value]) => (
        <div key={name}>
          <dt>{name}</dt>
          <dd>{value}</dd>
        </div>
      ))}
    </dl>
  );
}

/** Says why a reading has no current value, and nothing if it has one. */
export function ReadingNotice({ reading = {}, of }: { reading: Reading<unknown> | undefined; of: string }) {
  const { value, readAt, error, absent } = reading;
  if (error !== undefined) {
    return (
      <Notice tone={value === undefined ? "error" : "outdated"}>
        <strong>
          Cannot read {of}. {value !== undefined && ["This data was read ", <Ago time={readAt} />, "."]}
        </strong>{" "}
        <Message text={error} />
      </Notice>
    );
  }
  if (value !== undefined) return null;
  return <p class="empty">{absent === undefined ? `Reading ${of}…` : <Message text={absent} />}</p>;
}

/** Says why a query has no value, and nothing if it has one. */
export function AnswerNotice({ answer, pending }: { answer: Answer<unknown>; pending: string }) {
  if (answer.value !== undefined) return null;
  if (answer.error === undefined) return <p class="muted">{pending}</p>;
  return (
    <Notice tone="error">
      <Message text={answer.error} />
    </Notice>
  );
}
