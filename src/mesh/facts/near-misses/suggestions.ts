/**
 * Guesses what an invalid value was meant to be. A guess only goes into a message: an agent that acted on it
 * would compute another topology than Kilo and older agents.
 */
import { parseAddress, parseInterfaceAddress } from "../../../ip/index.ts";
import { formatEndpoint, parseEndpoint } from "../../../wireguard/index.ts";
import { quoted } from "../../problems.ts";
import { ANNOTATIONS, readBareAddress, readKeepalive } from "../annotations.ts";
import { nearestWord, tidy } from "./spelling.ts";

const DEFAULT_PORT = 51820;

/** An annotation may have 256 kB. */
const MAX_GUESSED_LENGTH = 300;

type Guess = (text: string) => string | undefined;

const GUESSES: Readonly<Record<string, Guess>> = {
  [ANNOTATIONS.endpoint]: guessEndpoint,
  [ANNOTATIONS.forceEndpoint]: (text) => guessNone(text) ?? guessEndpoint(text),
  [ANNOTATIONS.internalIP]: guessCidr,
  [ANNOTATIONS.forceInternalIP]: (text) => guessNone(text) ?? guessCidr(text),
  [ANNOTATIONS.wireguardIP]: guessCidr,
  [ANNOTATIONS.allowedLocationIPs]: (text) => guessCidrs(text)?.join(", "),
  [ANNOTATIONS.persistentKeepalive]: guessSeconds,
  [ANNOTATIONS.granularity]: (text) => nearestWord(text, ["location", "full", "cross"]),
};

/** The end of a message, or "" without a guess. */
export function suggestion(guess: string | undefined): string {
  return guess === undefined ? "" : `; did you mean ${quoted(guess)}?`;
}

/** A valid value for the annotation that resembles `text`. */
export function guessAnnotationValue(annotation: string, text: string): string | undefined {
  if (text.length > MAX_GUESSED_LENGTH) return undefined;
  const guess = GUESSES[annotation]?.(normalize(text));
  return guess === text ? undefined : guess;
}

/** Reads networks with any separators, as in a JSON array. Undefined unless all are recognized. */
export function guessCidrs(text: string): string[] | undefined {
  if (text.length > MAX_GUESSED_LENGTH) return undefined;
  const entries = normalize(text)
    .replaceAll(/ ?\/ ?/g, "/")
    .match(/[^ ,;[\]"']+/g);
  const guesses = entries?.map(guessCidr);
  return guesses?.every((guess) => guess !== undefined) ? guesses : undefined;
}

/** The address or DNS name in a host, an endpoint or a URL. */
export function guessHost(text: string): string | undefined {
  if (text.length > MAX_GUESSED_LENGTH) return undefined;
  return guessEndpoint(normalize(text))?.replace(/:\d+$/, "").replaceAll(/[[\]]/g, "");
}

/** Also replaces full-width characters and typographic dashes. */
function normalize(text: string): string {
  return tidy(text.normalize("NFKC"))
    .replaceAll(/\p{Pd}/gu, "-")
    .toLowerCase();
}

function guessNone(text: string): string | undefined {
  return ["", "-", "none", "null", "false", "off"].includes(text) ? "-" : undefined;
}

function guessEndpoint(text: string): string | undefined {
  const bare = text
    .replace(/^[a-z]+:\/\//, "")
    .replace(/\/\w*(?=:|$)/, "")
    .replace(/ ?[:;, ] ?(?=\d+$)/, ":")
    .replace(/\.(?=:\d+$|$)/, "");
  const candidates = [
    bare,
    `${bare}:${DEFAULT_PORT}`,
    `[${bare}]:${DEFAULT_PORT}`,
    bare.replace(/^(.*)(?=:\d+$)/, "[$1]"),
    bare.replaceAll(/[[\]]/g, ""),
  ];
  const endpoint = candidates.map(parseEndpoint).find((parsed) => parsed !== undefined);
  // Without a dot or a port, any word would pass for a host name.
  return endpoint !== undefined && /[.:]/.test(bare) ? formatEndpoint(endpoint) : undefined;
}

function guessCidr(text: string): string | undefined {
  const [address = "", suffix] = text.replaceAll(" ", "").split(/[/\\]/);
  if (suffix === undefined) return readBareAddress(address)?.text;
  return parseInterfaceAddress(`${address}/${netmaskLength(suffix) ?? suffix}`)?.text;
}

function netmaskLength(text: string): number | undefined {
  if (parseAddress(text)?.family !== 4) return undefined;
  const bits = text.split(".").map((octet) => Number(octet).toString(2).padStart(8, "0"));
  return /^(1*)0*$/.exec(bits.join(""))?.[1]?.length;
}

function guessSeconds(text: string): string | undefined {
  if (["off", "no", "false", "none"].includes(text)) return "0";
  const [, number, unit = ""] =
    /^\+?(\d+(?:\.\d+)?) ?(ms|m|mins?|minutes?|s|secs?|seconds?)?$/.exec(text) ?? [];
  const factor = unit === "ms" ? 0.001 : unit.startsWith("m") ? 60 : 1;
  return readKeepalive(String(Math.ceil(Number(number) * factor)))?.toString();
}
