/** Keeps kg's accept rules in chains of their own, with one jump from the built-in chain to each. */
import type { Prefix } from "../../ip/index.ts";
import { type AcceptRule, VXLAN_PORT } from "../../mesh/index.ts";
import type { Backend } from "./backend.ts";
import { type Chain, type ChainRule, mayDrop } from "./chain.ts";

/** These names are stored on hosts, and cleanup relies on them. */
const OWN_CHAINS = { FORWARD: "KILOMESH-FORWARD", INPUT: "KILOMESH-INPUT" } as const;

type Parent = keyof typeof OWN_CHAINS;

/** In the form that `iptables -S` prints, so that rules can be compared as text. */
const MATCHES = {
  established: "-m conntrack --ctstate RELATED,ESTABLISHED",
  // kube-proxy's default masquerade mark.
  service: "-m conntrack --ctstate DNAT -m mark --mark 0x4000/0x4000",
  ipip: "-p 4",
  vxlan: `-p udp -m udp --dport ${VXLAN_PORT}`,
} as const;

export function isOwnJump({ target }: ChainRule): boolean {
  return target === OWN_CHAINS.FORWARD || target === OWN_CHAINS.INPUT;
}

/** Returns the commands that make the backend's filter table hold exactly these rules of kg. */
export async function ownCommands(backend: Backend, accepts: readonly AcceptRule[]): Promise<string[]> {
  const commands: string[] = [];
  for (const name of ["FORWARD", "INPUT"] as const) {
    const rules = accepts.filter(({ family, chain }) => family === backend.family && chain === name);
    const own = await backend.list("filter", OWN_CHAINS[name]);
    if (own === undefined && rules.length === 0) continue;
    const parent = await backend.list("filter", name);
    const catchAll = rules.length === 0 ? undefined : await findCatchAll(backend, parent);
    commands.push(...diffChain(name, parent, catchAll, own, rules.map(renderRule)));
  }
  return commands;
}

function diffChain(
  name: Parent,
  parent: Chain | undefined,
  catchAll: ChainRule | undefined,
  own: Chain | undefined,
  desired: string[],
): string[] {
  const chain = OWN_CHAINS[name];
  const rules = parent?.rules ?? [];
  const removeJumps = rules.filter(({ target }) => target === chain).map(({ text }) => `-D ${name} ${text}`);
  if (desired.length === 0) return [...removeJumps, `-F ${chain}`, `-X ${chain}`];
  // An unused chain drops nothing, and rules in it could make other programs choose the wrong backend.
  if (own === undefined && rules.length === 0 && parent?.policy !== "DROP") return [];

  // The name of protocol 4 depends on /etc/protocols.
  const existing = own?.rules.map(({ text }) => text.replace(/-p (ipencap|ipv4|ipip) /, "-p 4 "));
  const isCurrent = existing?.join("\n") === desired.join("\n");
  // Declaring a chain creates or flushes it.
  const fill = isCurrent ? [] : [`:${chain} - [0:0]`, ...desired.map((text) => `-A ${chain} ${text}`)];
  const earlier = catchAll === undefined ? rules : rules.slice(0, rules.indexOf(catchAll));
  // The jump goes as late as possible, so that it overrides only the host's default verdict. Network policies,
  // kube-proxy and the administrator's specific rules decide first. Rules that cannot drop may follow it:
  // Calico keeps such rules at the end of FORWARD, and would compete for the last position.
  if (removeJumps.length === 1 && earlier.findLast(mayDrop)?.text === `-j ${chain}`) return fill;
  const position = earlier.filter(({ target }) => target !== chain).length + 1;
  return [...fill, ...removeJumps, `${catchAll ? `-I ${name} ${position}` : `-A ${name}`} -j ${chain}`];
}

/** The first rule that gives the remaining packets the host's default verdict. */
async function findCatchAll(backend: Backend, parent: Chain | undefined): Promise<ChainRule | undefined> {
  for (const rule of parent?.rules ?? []) {
    // ufw logs and rejects the remaining packets in chains of its own.
    const endsChain = rule.isGoto || /^(RETURN|ufw6?-(after-logging|reject)-\w+)$/.test(rule.target ?? "");
    if (rule.conditions.length === 0 && endsChain) return rule;
    if (await dropsTheRest(backend, rule)) return rule;
  }
  return undefined;
}

/** Follows unconditional jumps, such as one to a chain that logs and drops. The kernel allows no loops. */
async function dropsTheRest(backend: Backend, rule: ChainRule): Promise<boolean> {
  const { conditions, target = "" } = rule;
  if (conditions.length > 0 || !mayDrop(rule) || isOwnJump(rule)) return false;
  if (target === "DROP" || target === "REJECT") return true;
  // Another program's chain may have rules that this iptables cannot parse.
  const chain = await backend.list("filter", target).catch(() => undefined);
  for (const inner of chain?.rules ?? []) {
    // Returning packets may meet network policies later, which the jump must not bypass.
    if (inner.target === "RETURN") return false;
    if (await dropsTheRest(backend, inner)) return true;
  }
  return false;
}

function renderRule({ from, to, input, output, only }: AcceptRule): string {
  // iptables does not print a prefix that matches everything.
  const address = (option: string, prefix?: Prefix) => prefix?.length && `${option} ${prefix.text}`;
  const links = [input && `-i ${input}`, output && `-o ${output}`];
  return [address("-s", from), address("-d", to), ...links, only && MATCHES[only], "-j ACCEPT"]
    .filter(Boolean)
    .join(" ");
}
