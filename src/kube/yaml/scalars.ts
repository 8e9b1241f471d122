/**
 * The types of unquoted scalars as kubectl sees them. Its parser (https://github.com/yaml/go-yaml, v2) follows
 * YAML 1.1, except that timestamps and base-60 numbers such as `1:30` stay strings.
 */
export type Scalar = string | number | boolean | null;

const TRUE = /^(?:[yY]|yes|Yes|YES|true|True|TRUE|on|On|ON)$/;
const FALSE = /^(?:[nN]|no|No|NO|false|False|FALSE|off|Off|OFF)$/;
const NULL = /^(?:|~|null|Null|NULL)$/;
const NOT_FINITE = /^(?:[-+]?\.(?:inf|Inf|INF)|\.(?:nan|NaN|NAN))$/;
const INTEGER = /^([-+]?)(0x[\da-f]+|0o?[0-7]+|0b[01]+)$/i;
const DECIMAL = /^[-+]?(?:\.\d+|\d+(?:\.\d*)?)(?:e[-+]?\d+)?$/i;

/** Returns NaN for infinities too, since JSON has neither. */
export function resolveScalar(text: string): Scalar {
  if (/^[-+.\d]/.test(text)) return resolveNumber(text) ?? text;
  if (text.length > "false".length) return text;
  if (TRUE.test(text)) return true;
  if (FALSE.test(text)) return false;
  return NULL.test(text) ? null : text;
}

function resolveNumber(text: string): number | undefined {
  if (NOT_FINITE.test(text)) return Number.NaN;
  const digits = text.replaceAll("_", "");
  const [, sign, magnitude] = INTEGER.exec(digits) ?? [];
  if (magnitude !== undefined) {
    // A leading zero means octal.
    const value = Number(magnitude.replace(/^0(?=\d)/, "0o"));
    if (value <= 2 ** 64) return sign === "-" ? 0 - value : value;
  }
  // A number that overflows stays a string, such as the commit hash 12e4567.
  return DECIMAL.test(digits) && Number.isFinite(Number(digits)) ? 0 + Number(digits) : undefined;
}
