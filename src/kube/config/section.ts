/** Parses a kubeconfig, and gives typed access to its fields. Errors name the field but never a secret. */
import { dirname, resolve } from "node:path";
import { fileErrorReason } from "../../runtime/index.ts";
import { ConfigError } from "../errors.ts";
import { type Fields, isMapping } from "../json.ts";
import { describeFalseSpace, parseYaml, YamlError } from "../yaml/index.ts";
import { type ConfigHost, CredentialFile } from "./cluster-config.ts";
import { MAX_CONFIG_BYTES, TOO_LARGE } from "./read-file.ts";

interface Origin {
  /** For messages: `kubeconfig /etc/x`. */
  readonly name: string;
  /** Undefined for an untrusted kubeconfig, which may not refer to files. */
  readonly file?: { readonly path: string; readonly host: ConfigHost } | undefined;
  /** Describes a character in the text that only looks like a space. */
  readonly falseSpace?: string | undefined;
}

/** The parser needs about 200 bytes for each value, however short. A cluster with its user and context has 20. */
const MAX_VALUES = 500_000;

/** Every value but the first follows one of these, so they can be counted before parsing. */
const SEPARATOR = /[,:[{]|[-?]\s/;

/** @throws ConfigError, whose cause is Node.js's error if the file is unreadable */
export function readKubeconfig(path: string, host: ConfigHost): Section {
  let text: string;
  try {
    text = host.readFile(path);
  } catch (error) {
    throw new ConfigError(
      "Unreadable",
      `cannot read kubeconfig ${path}: ${fileErrorReason(error)}; check --kubeconfig and the file's permissions`,
      { cause: error },
    );
  }
  return parseKubeconfig(text, { name: `kubeconfig ${path}`, file: { path, host } });
}

/** @throws ConfigError */
export function parseKubeconfig(text: string, origin: Origin): Section {
  const empty = new Section(origin, "", {});
  if (text.length > MAX_CONFIG_BYTES) throw empty.malformed(TOO_LARGE);
  if (text.split(SEPARATOR, MAX_VALUES + 1).length > MAX_VALUES)
    throw empty.malformed(`it has more than ${MAX_VALUES} values`);
  let root: unknown;
  try {
    root = parseYaml(text) ?? {};
  } catch (error) {
    if (!(error instanceof YamlError)) throw error;
    throw empty.malformed(`it is not YAML: ${error.reason} in line ${error.line}`);
  }
  if (!isMapping(root)) throw empty.malformed("it is not a mapping with clusters, users and contexts");
  return new Section({ ...origin, falseSpace: describeFalseSpace(text.replace(/^\ufeff/, "")) }, "", root);
}

/** A mapping in a kubeconfig. As in kubectl, a null or empty value is the same as none. */
export class Section {
  readonly origin: Origin;
  /** For messages: `users[admin]`. Empty for the whole file. */
  readonly where: string;
  readonly fields: Fields;

  constructor(origin: Origin, where: string, fields: Fields) {
    this.origin = origin;
    this.where = where;
    this.fields = fields;
  }

  error(code: string, reason: string, advice: string): ConfigError {
    const subject = this.where === "" ? "" : `${this.where} `;
    return new ConfigError(code, `cannot use ${this.origin.name}: ${subject}${reason}; ${advice}`);
  }

  malformed(reason: string): ConfigError {
    // YAML reads such a character as part of a key or value, so that a field or entry seems to be missing.
    const falseSpace = this.origin.falseSpace;
    if (falseSpace !== undefined) return this.error("Malformed", reason, `the text contains ${falseSpace}`);
    const isFile = this.origin.file !== undefined;
    const advice = isFile ? "fix the file, or pass another with --kubeconfig" : "fix the kubeconfig";
    return this.error("Malformed", reason, advice);
  }

  string(field: string): string | undefined {
    return this.#string(this.fields[field], field) || undefined;
  }

  strings(field: string): string[] {
    return this.#list(field).map((item, index) => this.#string(item, `${field}[${index}]`));
  }

  boolean(field: string): boolean {
    const value = this.fields[field] ?? false;
    if (typeof value !== "boolean") throw this.malformed(`${field} is neither true nor false`);
    return value;
  }

  section(field: string): Section | undefined {
    const value = this.fields[field] ?? undefined;
    return value === undefined ? undefined : this.#child(value, field);
  }

  sections(field: string): Section[] {
    return this.#list(field).map((item, index) => this.#child(item, `${field}[${index}]`));
  }

  /** Finds an item of a list such as `users`. One without a name has the name "". */
  item(list: string, name: string): Fields | undefined {
    return this.#list(list)
      .filter(isMapping)
      .find((item) => (item.name ?? "") === name);
  }

  /** Returns the content of an item, such as the `user` of an item of `users`. */
  entry(kind: "cluster" | "context" | "user", name: string): Section | undefined {
    const item = this.item(`${kind}s`, name);
    return item && this.#child(item[kind], `${kind}s[${name}]`);
  }

  /** Returns a reader for PEM data that is inline in `<field>-data` or in the file named by `<field>`. */
  pem(field: string): (() => string) | undefined {
    const text = this.inlinePem(`${field}-data`);
    return text === undefined ? this.file(field, field) : () => text;
  }

  inlinePem(field: string): string | undefined {
    const data = this.string(field);
    const text = data && Buffer.from(data, "base64").toString("utf8");
    if (text?.includes("-----BEGIN") === false) throw this.malformed(`${field} is not base64-encoded PEM`);
    return text;
  }

  /** Returns a reader for the file that a field names. */
  file(field: string, description: string): (() => string) | undefined {
    const path = this.string(field);
    if (path === undefined) return undefined;
    const { name, file } = this.origin;
    if (file === undefined) {
      const reason = `refers to a file for its ${description}, which is not allowed here`;
      throw this.error("Unsupported", reason, "embed the content instead (kubectl config view --flatten)");
    }
    const credential = new CredentialFile(this.resolve(path), `${description} of ${name}`, file.host);
    return () => credential.read();
  }

  /** Relative paths start at the folder of the file that contains them. */
  resolve(path: string): string {
    return resolve(dirname(this.origin.file?.path ?? ""), path);
  }

  #string(value: unknown, field: string): string {
    if (value === undefined || value === null) return "";
    if (typeof value !== "string") throw this.malformed(`${field} is not a string (quote it)`);
    return value;
  }

  #list(field: string): readonly unknown[] {
    const value = this.fields[field] ?? [];
    if (!Array.isArray(value)) throw this.malformed(`${field} is not a list`);
    return value;
  }

  #child(value: unknown, field: string): Section {
    const fields = value ?? {};
    if (!isMapping(fields)) throw this.malformed(`${field} is not a mapping`);
    return new Section(this.origin, `${this.where} ${field}`.trim(), fields);
  }
}
