/** Draws a small home or cloud network from a seed, as a scenario file for the lab. Pure. */
import type { FileHost, FileSite, ScenarioFile } from "../../../src/lab/scenario/file/schema.ts";
import { type FamilyName, NAT_KINDS } from "../../../src/lab/scenario/scenario.ts";
import { Dice } from "../dice.ts";

type FileNode = Extract<FileHost, { pods?: number }>;

/**
 * - `public`: a LAN whose nodes also have public addresses.
 * - `bastion`: one node has a public address, and the others are behind a NAT gateway.
 * - `one-to-one`: each node has a 1:1 NAT, whose address is its ExternalIP.
 * - `home`: all nodes are behind one router.
 * - `forwarded`: a home whose router forwards WireGuard's port to one node.
 * - `server`: a single node without a LAN.
 */
type SiteKind = "public" | "bastion" | "one-to-one" | "home" | "forwarded" | "server";

// In all lists, an entry is repeated to make it more likely.
const SITE_KINDS: readonly SiteKind[] = [
  "public",
  "public",
  "bastion",
  "one-to-one",
  "one-to-one",
  "home",
  "home",
  "home",
  "home",
  "forwarded",
  "server",
];

/** The number of nodes in each site. */
const LAYOUTS = [
  [1, 2],
  [1, 1, 1],
  [2, 2],
  [1, 3],
  [1, 1, 2],
  [1, 1, 2],
  [1, 1, 1, 1],
  [1, 2, 2],
  [1, 1, 1, 2],
];

const POD_FAMILIES: readonly FamilyName[][] = [
  ["IPv4"],
  ["IPv4"],
  ["IPv4"],
  ["IPv4", "IPv6"],
  ["IPv4", "IPv6"],
  ["IPv6", "IPv4"],
  ["IPv6"],
];

type Underlay = "IPv4" | "dual" | "IPv6";

/** The underlays that the sites of one network choose from. All nodes need a common family for the API server. */
const UNDERLAYS: readonly (readonly Underlay[])[] = [
  ["IPv4"],
  ["IPv4"],
  ["IPv4"],
  ["IPv4", "dual"],
  ["dual"],
  ["IPv6", "dual"],
];

const GRANULARITIES = ["location", "location", "location", "full", "full", "cross"];

/** The factory setting of many routers. */
const COMMON_LAN = "192.168.1";

const WIREGUARD_PORT = 51820;

/** From this seed on, networks have a third site, and mostly homes behind symmetric NAT. */
export const FIRST_RELAY_SEED = 1_000;

interface SiteDraft {
  readonly name: string;
  /** Counts from 1, and makes the site's addresses unique. */
  readonly number: number;
  readonly kind: SiteKind;
  readonly underlay: Underlay;
  readonly size: number;
}

export function drawNetwork(seed: number): ScenarioFile {
  const dice = new Dice(seed);
  const underlays = dice.pick(UNDERLAYS);
  // Hole punching needs two homes and a third site, which independent draws rarely give.
  const favoursRelays = seed >= FIRST_RELAY_SEED;
  const favoursHomes = dice.chance(favoursRelays ? 0.8 : 0.4);
  const layouts = LAYOUTS.filter(({ length }) => length > 2 || !favoursRelays);
  const drafts = dice.shuffle(dice.pick(layouts)).map((size, index): SiteDraft => {
    const underlay = dice.pick(underlays);
    const isAllowed = (kind: SiteKind) => !favoursHomes || (kind === "home") === index > 0;
    const kinds = SITE_KINDS.filter((kind) => isAllowed(kind) && fits(kind, underlay, size));
    return { name: "abcd".charAt(index), number: index + 1, kind: dice.pick(kinds), underlay, size };
  });
  const granularity = dice.pick(GRANULARITIES);
  // Only a full mesh can work without labels. The other granularities must say what is wrong.
  const hasLabels = dice.chance(granularity === "full" ? 0.5 : 0.9);
  const repeatsLans = dice.chance(0.3);
  const places = drafts
    .filter(({ kind }) => kind !== "server")
    .map((draft) => ({
      ...drawSite(dice, draft, repeatsLans, favoursRelays),
      ...(!hasLabels && { location: null }),
    }));
  const hosts = drafts.filter(({ kind }) => kind === "server").map((draft) => server(draft, hasLabels));
  const order = dice.shuffle([...places.flatMap((site) => site.hosts), ...hosts]);
  const late = order.slice(dice.chance(0.3) ? order.length : 1 + dice.below(order.length - 1));
  return {
    name: `seed ${seed}`,
    description: drafts.map(({ name, kind, underlay }) => `${name}: ${kind}, ${underlay}`).join("; "),
    kg: ["--encapsulate=never", `--mesh-granularity=${granularity}`],
    podFamilies: dice.pick(POD_FAMILIES),
    places,
    hosts,
    faults: late.map(({ name }) => ({ fault: "join", host: name, settle: `${dice.below(3)}s`, streams: [] })),
  };
}

function fits(kind: SiteKind, underlay: Underlay, size: number): boolean {
  if (kind === "server") return size === 1;
  if (underlay === "IPv6") return kind === "public" || kind === "home";
  return kind !== "bastion" || size > 1;
}

function server(draft: SiteDraft, hasLabels: boolean): FileNode {
  const labels = { "topology.kubernetes.io/region": draft.name };
  return { name: `${draft.name}1`, ...publicAddresses(draft, 1), ...(hasLabels && { labels }) };
}

function publicAddresses({ number, underlay }: SiteDraft, host: number): Partial<FileNode> {
  return {
    ...(underlay !== "IPv6" && { public: `203.0.113.${number}${host}` }),
    ...(underlay !== "IPv4" && { public6: `2001:db8::${number}${host}` }),
  };
}

function drawSite(dice: Dice, draft: SiteDraft, repeatsLans: boolean, favoursRelays: boolean): FileSite {
  const { name, number, kind, underlay, size } = draft;
  const lan = repeatsLans && dice.chance(0.8) ? COMMON_LAN : `10.1${number}.0`;
  // Sites with the same range may also repeat their hosts' addresses.
  const firstAddress = dice.chance(0.5) ? 10 : 10 * (number + 1);
  const router = `198.51.100.${number}`;
  const special = 1 + dice.below(size);
  const hosts = Array.from({ length: size }, (_, index): FileNode => {
    const host = index + 1;
    const isPublic = kind === "public" || (kind === "bastion" && host === special);
    const annotations = { "kilo.squat.ai/force-endpoint": `${router}:${WIREGUARD_PORT}` };
    return {
      name: `${name}${host}`,
      ...(underlay !== "IPv6" && { private: `${lan}.${firstAddress + host}` }),
      ...(isPublic && publicAddresses(draft, host)),
      ...(kind === "one-to-one" && { externalIP: `${router}${host}` }),
      ...(kind === "forwarded" && host === special && { annotations }),
    };
  });
  const nat = {
    address: router,
    kind: favoursRelays && dice.chance(0.6) ? ("symmetric" as const) : dice.pick(NAT_KINDS),
    ...(kind === "forwarded" && { forwards: [{ port: WIREGUARD_PORT, host: `${name}${special}` }] }),
    ...(kind === "one-to-one" && {
      oneToOne: hosts.map((host, index) => ({ address: `${router}${index + 1}`, host: host.name })),
    }),
  };
  return {
    name,
    ...(underlay !== "IPv6" && { lan: `${lan}.0/24` }),
    ...(underlay !== "IPv4" && { lan6: `${kind === "public" ? "fd00" : "2001:db8"}:${number}::/64` }),
    ...(kind !== "public" && { nat }),
    hosts,
  };
}
