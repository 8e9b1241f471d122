/** Reads YAML and JSON with the meaning that kubectl gives them. Part of the agent's bundle. */
import { parseSyntax } from "./syntax.ts";
import { ValueBuilder, type Warn } from "./values.ts";

export { describeFalseSpace, parseSyntax, YamlError } from "./syntax.ts";

/** Decodes UTF-8, or UTF-16 with a byte order mark, as Windows PowerShell writes it. Drops the mark. */
export function decodeText(bytes: Uint8Array): string {
  const buffer = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength);
  const mark = buffer.toString("hex", 0, 3);
  if (mark.startsWith("fffe")) return buffer.toString("utf16le", 2);
  if (mark.startsWith("feff")) {
    const copy = Buffer.from(buffer.subarray(2, buffer.length - (buffer.length % 2)));
    return copy.swap16().toString("utf16le");
  }
  return buffer.toString("utf8", mark === "efbbbf" ? 3 : 0);
}

export interface YamlOptions {
  /** The number of the text's first line in its file. */
  readonly firstLine?: number;
  /** Receives what kubectl accepts but is probably a mistake, such as a repeated key. */
  readonly warn?: Warn;
}

/**
 * Returns the first document as a JSON value, or null if it is empty. Later documents are ignored, as kubectl
 * ignores them in a kubeconfig. Aliases of one anchor share their value, so do not modify the result.
 * @throws YamlError
 */
export function parseYaml(text: string, { firstLine = 1, warn }: YamlOptions = {}): unknown {
  const document = text.slice(0, endOfFirstDocument(text));
  if (warn !== undefined && text.slice(document.length + 3).search(CONTENT) >= 0)
    warn(
      firstLine + document.split("\n").length - 1,
      "the text after ... is ignored; separate documents with ---",
    );
  const { source, events } = parseSyntax(document, firstLine);
  return new ValueBuilder(source, events, firstLine, warn).value();
}

/** The start of a line that is not blank, a comment or a directive. */
const CONTENT = /^(?!\ufeff?[ \t]*(?:#|$)|%)/m;

function endOfFirstDocument(text: string): number | undefined {
  // The first line with content may be the marker that opens the document.
  const start = text.search(CONTENT);
  const marker = /^(?:---|\.\.\.)(?=[ \t]|$)/gm;
  marker.lastIndex = start + 2;
  return marker.exec(text)?.index;
}
