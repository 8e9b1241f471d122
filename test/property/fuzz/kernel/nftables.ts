/**
 * Interprets the text that the agent gives to `nft -f`, for the first packet of a connection. It shares no code with
 * the planner's own model of those rules, and throws when a packet reaches an expression that it does not know.
 */
import { type Address, containsAddress, type Prefix } from "../../../../src/ip/index.ts";
import { prefix } from "../../../../src/mesh/fixtures.test-kit.ts";

export interface Transport {
  readonly protocol: "tcp" | "udp" | "ipip";
  readonly sourcePort?: number | undefined;
  readonly port?: number | undefined;
  /** The first bytes after the UDP header. The others are 0xff. */
  readonly payload?: readonly number[] | undefined;
}

export interface Packet {
  readonly transport: Transport;
  readonly source: Address;
  readonly destination: Address;
}

/** A packet at one hook of one host. */
export interface Passage extends Packet {
  readonly inputLink: string | undefined;
  readonly outputLink: string | undefined;
  /** The route's gateway, or else the destination. */
  readonly nextHop: Address;
  readonly isLocal: (address: Address) => boolean;
}

export type Hook = "prerouting" | "input" | "forward" | "output" | "postrouting";

/** `masquerade` and `snat` accept the packet too. Kilomesh uses `snat` only to keep the source. */
export type Verdict = "accept" | "drop" | "masquerade" | "snat";

export interface Chain {
  readonly name: string;
  readonly type: string | undefined;
  readonly hook: string | undefined;
  readonly priority: number;
  readonly rules: readonly (readonly Expression[])[];
}

export class Ruleset {
  readonly #sets = new Map<string, readonly Prefix[]>();
  readonly #chains: Chain[] = [];

  constructor(text: string) {
    for (const [, kind, name = "", body = ""] of text.matchAll(/^ {2}(\w+) (\w+) \{\n(.*?)^ {2}\}$/gms)) {
      if (kind === "set") {
        const elements = /elements = \{ (.*) \}/.exec(body)?.[1]?.split(", ") ?? [];
        this.#sets.set(name, elements.map(prefix));
        continue;
      }
      if (kind !== "chain") throw new SyntaxError(`cannot interpret the nftables ${kind} ${name}`);
      const [, type, hook, priority] =
        /type (\w+) hook (\w+) priority (-?\d+); policy accept;/.exec(body) ?? [];
      const rules = [...body.matchAll(/^ +(.*) comment ".*"$/gm)].map(([, rule = ""]) => compile(rule));
      this.#chains.push({ name, type, hook, priority: Number(priority ?? 0), rules });
    }
    this.#chains.sort((a, b) => a.priority - b.priority);
  }

  /** In the order in which they run. */
  chainsAt(hook: Hook): Chain[] {
    return this.#chains.filter((chain) => chain.hook === hook);
  }

  /** Undefined if the chain ends or returns. */
  run({ rules }: Chain, packet: Passage): Verdict | undefined {
    for (const rule of rules) {
      for (const expression of rule) {
        const result = expression(packet, this);
        if (result === "return") return undefined;
        if (result === false) break;
        if (result !== true) return result;
      }
    }
    return undefined;
  }

  jump(name: string, packet: Passage): Verdict | undefined {
    const chain = this.#chains.find((candidate) => candidate.name === name);
    if (chain === undefined) throw new SyntaxError(`cannot jump to ${name}: there is no such chain`);
    return this.run(chain, packet);
  }

  has(set: string, address: Address): boolean {
    const elements = this.#sets.get(set);
    if (elements === undefined) throw new SyntaxError(`cannot look up @${set}: there is no such set`);
    return elements.some((element) => containsAddress(element, address));
  }
}

/** Returns whether the rule goes on, or its verdict. */
type Expression = (packet: Passage, ruleset: Ruleset) => boolean | Verdict | "return";

/** An optional `!=`, and then a value, a range or an anonymous set. */
const OPERAND = String.raw`(!= )?(\{ [^}]* \}|\S+)`;

type Selector = (packet: Passage, ...words: string[]) => string | number | Address | undefined;

const inFamily = (keyword: string | undefined, { destination }: Packet) =>
  destination.family === (keyword === "ip" ? 4 : 6);

/** What can be compared with an operand. Undefined means that the packet has no such header, and never matches. */
const SELECTORS: readonly (readonly [string, Selector])[] = [
  ["(ip6?) saddr", (packet, ip) => (inFamily(ip, packet) ? packet.source : undefined)],
  ["(ip6?) daddr", (packet, ip) => (inFamily(ip, packet) ? packet.destination : undefined)],
  ["rt (ip6?) nexthop", (packet, ip) => (inFamily(ip, packet) ? packet.nextHop : undefined)],
  ["iifname", ({ inputLink }) => inputLink ?? ""],
  ["oifname", ({ outputLink }) => outputLink ?? ""],
  // The simulated hosts have no other VPN, and the barrier accepts Kilomesh's own links by name.
  ["meta oifkind", () => undefined],
  ["rt ipsec", () => "missing"],
  ["meta oiftype", ({ outputLink }) => (outputLink?.startsWith("kilo") ? "none" : "ether")],
  ["icmpv6 type", () => undefined],
  ["meta nfproto", ({ destination }) => `ipv${destination.family}`],
  ["meta l4proto", ({ transport }) => transport.protocol],
  ["ip protocol", (packet) => (inFamily("ip", packet) ? PROTOCOLS[packet.transport.protocol] : undefined)],
  [
    "(tcp|udp) sport",
    ({ transport: { protocol, sourcePort } }, wanted) => (protocol === wanted ? sourcePort : undefined),
  ],
  [
    "(tcp|udp) dport",
    ({ transport: { protocol, port } }, wanted) => (protocol === wanted ? port : undefined),
  ],
  [
    String.raw`@th,(\d+),(\d+)`,
    ({ transport: { payload = [] } }, offset, bits) =>
      Array.from({ length: Number(bits) / 8 }, (_, i) => payload[Number(offset) / 8 - 8 + i] ?? 0xff).reduce(
        (value, byte) => value * 256 + byte,
      ),
  ],
  [String.raw`fib saddr(?: \. oif)? type`, ({ source, isLocal }) => (isLocal(source) ? "local" : "unicast")],
  ["fib daddr type", ({ destination, isLocal }) => (isLocal(destination) ? "local" : "unicast")],
  ["ct state", () => "new"],
  ["ct direction", () => "original"],
  [String.raw`meta mark & \S+ ==`, () => 0],
];

const PROTOCOLS = { ipip: 4, tcp: 6, udp: 17 };

const STATEMENTS: readonly (readonly [string, (...words: string[]) => Expression])[] = [
  ["(accept|drop|return|masquerade)(?: fully-random)?", (verdict) => () => verdict as Verdict | "return"],
  ["snat ip6? to ip6? saddr", () => () => "snat"],
  [String.raw`jump (\w+)`, (chain) => (packet, ruleset) => ruleset.jump(chain, packet) ?? true],
  [String.raw`goto (\w+)`, (chain) => (packet, ruleset) => ruleset.jump(chain, packet) ?? "return"],
  ["counter|notrack", () => () => true],
  // No rule reads these sets.
  [String.raw`update @dropped[46] \{ ip6? daddr \}`, () => () => true],
  // The clamp changes only TCP options.
  [String.raw`tcp flags & \(syn \| rst\) == syn jump mss_clamp`, () => () => true],
];

const compiled = new Map<string, Expression[]>();

function compile(rule: string): Expression[] {
  const expressions = compiled.get(rule) ?? parse(rule);
  compiled.set(rule, expressions);
  return expressions;
}

function parse(text: string): Expression[] {
  if (text === "") return [];
  const startsWith = (pattern: string) => new RegExp(`^(?:${pattern})(?: |$)`).exec(text);
  for (const [pattern, expression] of STATEMENTS) {
    const [whole, ...words] = startsWith(pattern) ?? [];
    if (whole !== undefined) return [expression(...words), ...parse(text.slice(whole.length))];
  }
  for (const [pattern, select] of SELECTORS) {
    const [whole, ...words] = startsWith(`${pattern} ${OPERAND}`) ?? [];
    if (whole === undefined) continue;
    const [negation, operand = ""] = words.slice(-2);
    const items = operand.replace(/^\{ | \}$|"/g, "").split(/, ?/);
    const compare: Expression = (packet, ruleset) => {
      const value = select(packet, ...words);
      return value !== undefined && items.some((item) => matches(value, item, ruleset)) === !negation;
    };
    return [compare, ...parse(text.slice(whole.length))];
  }
  return [
    () => {
      throw new SyntaxError(`cannot interpret the nftables expression: ${text}`);
    },
  ];
}

function matches(value: string | number | Address, item: string, ruleset: Ruleset): boolean {
  if (typeof value === "object")
    return item.startsWith("@") ? ruleset.has(item.slice(1), value) : containsAddress(prefix(item), value);
  if (typeof value === "string")
    return item.endsWith("*") ? value.startsWith(item.slice(0, -1)) : value === item;
  const [low = Number.NaN, high = low] = item.split("-").map(Number);
  if (Number.isNaN(low)) throw new SyntaxError(`cannot interpret the nftables number ${item}`);
  return low <= value && value <= high;
}
