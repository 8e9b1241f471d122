/** The headers for impersonation and basic authentication. */
import type { OutgoingHttpHeaders } from "node:http";
import type { Section } from "../config/section.ts";
import { ConfigError } from "../errors.ts";

/** Each replaces the kubeconfig's field of the same meaning. */
export interface ImpersonationFlags {
  readonly as?: string | undefined;
  readonly asGroups?: readonly string[] | undefined;
}

/** @throws ConfigError */
export function impersonationHeaders(user: Section, flags: ImpersonationFlags): OutgoingHttpHeaders {
  const extra = user.section("as-user-extra");
  const details = [
    ["impersonate-uid", [user.string("as-uid") ?? []].flat()],
    ["impersonate-group", flags.asGroups?.length ? flags.asGroups : user.strings("as-groups")],
    ...Object.keys(extra?.fields ?? {}).map(
      (key) => [`impersonate-extra-${escapeHeaderName(key)}`, extra?.strings(key) ?? []] as const,
    ),
  ] as const;
  const given = details.filter(([, values]) => values.length > 0);
  const name = flags.as ?? user.string("as");
  if (name !== undefined) {
    const all = [["impersonate-user", [name]] as const, ...given];
    return Object.fromEntries(all.map(([header, values]) => [header, values.map(asUtf8)]));
  }
  if (flags.asGroups?.length) throw new ConfigError("Malformed", "cannot use --as-group without --as");
  if (given.length > 0) throw user.malformed('has as-uid, as-groups or as-user-extra, but no "as"');
  return {};
}

/** Percent-encodes "%" and everything that a header name may not contain (RFC 9110, section 5.6.2). */
function escapeHeaderName(key: string): string {
  return key.replace(/[^\w!#$&'*+.^`|~-]+/g, (text) =>
    Buffer.from(text).toString("hex").toUpperCase().replace(/../g, "%$&"),
  );
}

/** Node.js writes one byte for each character of a header, and the API server expects UTF-8. */
function asUtf8(text: string): string {
  return Buffer.from(text).toString("latin1");
}

export function basicAuthorization(username: string, password: string): string {
  return `Basic ${Buffer.from(`${username}:${password}`).toString("base64")}`;
}
