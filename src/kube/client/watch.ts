/** Reads a watch stream, which has one JSON event per line. */
import type { IncomingMessage } from "node:http";
import type { Clock } from "../../runtime/index.ts";
import { ProtocolError } from "../errors.ts";
import { isNamed, type RawObject, type WatchEvent } from "../objects.ts";
import { type Operation, operationText } from "../resources.ts";
import { LineSplitter } from "./body.ts";
import { statusErrorFromEvent } from "./failures.ts";

/**
 * API servers send a bookmark about once a minute. After this much silence, a watch that has had bookmarks
 * fails as dead. One that never had any may be just quiet, or dead behind a proxy, so it ends normally and
 * the next watch resumes from its version.
 */
const SILENCE_MS = 150_000;

/** The client closes a watch that outlives its `timeoutSeconds` by this much. */
const DEADLINE_SLACK_MS = 30_000;

export interface WatchStreamOptions {
  readonly operation: Operation;
  /** The origin of the credentials, for messages. */
  readonly source: string;
  /** The timeout that the server was asked to apply. */
  readonly timeoutSeconds: number;
  readonly clock: Clock;
  readonly signal?: AbortSignal | undefined;
  readonly onEvent: (event: WatchEvent<RawObject>) => void;
}

/**
 * Resolves when the server ends the stream normally. Rejects with StatusError for an ERROR event, with
 * ProtocolError for a broken, silent or malformed stream, with the abort reason, or with whatever `onEvent`
 * throws. No event is delivered after that.
 */
export function readWatch(body: IncomingMessage, options: WatchStreamOptions): Promise<void> {
  return new Promise((resolve, reject) => {
    const action = operationText(options.operation);
    let bookmarked = false;
    let finished = false;

    const finish = (error?: unknown) => {
      if (finished) return;
      finished = true;
      cancelSilence();
      cancelDeadline();
      body.destroy();
      if (error === undefined) resolve();
      else reject(options.signal?.aborted ? options.signal.reason : error);
    };
    const fail = (code: string, reason: string) =>
      finish(new ProtocolError(code, `cannot ${action}: ${reason}`));

    const armSilenceTimer = () => options.clock.after(SILENCE_MS, onSilence);
    const onSilence = () => {
      if (bookmarked) fail("Silent", `the server sent nothing for ${SILENCE_MS / 1_000} s`);
      else finish();
    };
    let cancelSilence = armSilenceTimer();
    const cancelDeadline = options.clock.after(options.timeoutSeconds * 1_000 + DEADLINE_SLACK_MS, () =>
      fail("Silent", `the server did not end the watch after ${options.timeoutSeconds} s`),
    );

    const splitter = new LineSplitter((line) => {
      if (finished) return;
      const event = parseEvent(line, options);
      if (event === undefined) return;
      bookmarked ||= event.type === "BOOKMARK";
      options.onEvent(event);
    });

    body.on("data", (chunk: Buffer) => {
      if (finished) return;
      cancelSilence();
      cancelSilence = armSilenceTimer();
      try {
        splitter.push(chunk);
      } catch (error) {
        finish(error);
      }
    });
    body.on("end", () => {
      if (splitter.unfinishedBytes > 0) fail("CutOff", "the stream ended inside an event");
      else finish();
    });
    body.on("error", () => fail("CutOff", "the connection was lost"));
    body.on("close", () => fail("CutOff", "the connection was closed"));
  });
}

/** Returns undefined for an unknown event type. Throws for an ERROR event or a malformed line. */
function parseEvent(line: Buffer, options: WatchStreamOptions): WatchEvent<RawObject> | undefined {
  const { type, object } = parseJson(line, options.operation);
  switch (type) {
    case "ADDED":
    case "MODIFIED":
    case "DELETED":
      if (!isNamed(object)) throw malformedEvent(options.operation);
      return { type, object };
    case "BOOKMARK":
      if (!isObject(object)) throw malformedEvent(options.operation);
      return { type, object };
    case "ERROR":
      throw statusErrorFromEvent(options.operation, object, options.source);
    default:
      return undefined;
  }
}

function parseJson(line: Buffer, operation: Operation): { type?: unknown; object?: unknown } {
  let event: unknown;
  try {
    event = JSON.parse(line.toString("utf8"));
  } catch {
    throw malformedEvent(operation);
  }
  if (typeof event !== "object" || event === null) throw malformedEvent(operation);
  return event;
}

function isObject(value: unknown): value is RawObject {
  if (typeof value !== "object" || value === null) return false;
  const metadata = (value as { metadata?: unknown }).metadata;
  return typeof metadata === "object" && metadata !== null;
}

/** The message does not quote the line, which may contain a Secret. */
function malformedEvent(operation: Operation): ProtocolError {
  return new ProtocolError(
    "NotJson",
    `cannot ${operationText(operation)}: the stream contains a malformed event`,
  );
}
