/** Decides which proxy to use, by the rules of https://pkg.go.dev/golang.org/x/net/http/httpproxy. */
import { domainToASCII } from "node:url";
import { type Address, containsAddress, parseAddress, parsePrefix } from "../../ip/index.ts";
import type { ConfigHost, ProxyServer } from "../config/cluster-config.ts";
import type { Section } from "../config/section.ts";
import { ConfigError } from "../errors.ts";
import { hostAndPort, proxyServer } from "./proxy-agent.ts";

type Environment = ConfigHost["env"];

/** The errors do not quote the URL, which may contain a password. */
const EXPECTED = "an http://, https:// or socks5:// URL";

/**
 * A cluster's `proxy-url` overrides the environment, including NO_PROXY.
 * @throws ConfigError, as does the returned function
 */
export function proxySelector(env: Environment, cluster?: Section): (server: URL) => ProxyServer | undefined {
  const configured = cluster?.string("proxy-url");
  const fixed = configured === undefined ? undefined : parseProxy(configured);
  if (cluster !== undefined && configured !== undefined && fixed === undefined)
    throw cluster.malformed(`proxy-url is not ${EXPECTED}`);
  return (server) => {
    if (server.protocol === "unix:") return undefined;
    if (fixed !== undefined) return proxyServer(fixed, server, "proxy-url");
    const [name, text] = variable(env, server.protocol === "https:" ? "HTTPS_PROXY" : "HTTP_PROXY");
    if (text === "" || isExempt(server, variable(env, "NO_PROXY")[1])) return undefined;
    const url = parseProxy(text.includes("://") ? text : `http://${text}`);
    if (url === undefined) throw new ConfigError("Malformed", `cannot use ${name}: it is not ${EXPECTED}`);
    return proxyServer(url, server, `${name} and NO_PROXY`);
  };
}

function variable(env: Environment, upperCase: string): [name: string, value: string] {
  const name = env[upperCase] ? upperCase : upperCase.toLowerCase();
  return [name, env[name] ?? ""];
}

function parseProxy(text: string): URL | undefined {
  const url = URL.canParse(text) ? new URL(text) : undefined;
  return url !== undefined && /^(https?|socks5h?):$/.test(url.protocol) && url.host !== "" ? url : undefined;
}

/** Names are not resolved, so addresses and CIDRs exempt only a server that is given by its address. */
function isExempt(server: URL, noProxy: string): boolean {
  const { host, port } = hostAndPort(server);
  const address = parseAddress(host);
  if (address === undefined ? host === "localhost" : /^(127\.|::1$)/.test(address.text)) return true;
  return noProxy.split(",").some((rule) => matches(rule.trim().toLowerCase(), host, address, port));
}

function matches(rule: string, host: string, address: Address | undefined, port: number): boolean {
  if (rule === "*") return true;
  if (rule.includes("/")) {
    const prefix = parsePrefix(rule);
    return prefix !== undefined && address !== undefined && containsAddress(prefix, address);
  }
  const [, bracketed, plain, rulePort] = /^(?:\[(.+)\]|([^:]+)):(\d*)$/.exec(rule) ?? [];
  if (rulePort && rulePort !== String(port)) return false;
  const ruleHost = bracketed ?? plain ?? rule;
  if (address !== undefined) return parseAddress(ruleHost)?.text === address.text;
  // "example.com" covers the domain and its subdomains; ".example.com" and "*.example.com" only the latter.
  const domain = domainToASCII(ruleHost.replace(/^\*?\./, ""));
  return domain !== "" && (host.endsWith(`.${domain}`) || (host === domain && !/^\*?\./.test(ruleHost)));
}
