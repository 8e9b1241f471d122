/** Generates working meshes as one agent sees them, and sequences of the changes that it can apply incrementally. */
import fc from "fast-check";
import {
  address,
  endpoint,
  key,
  meshOptions,
  NOW,
  node,
  prefix,
} from "../../../../src/mesh/fixtures.test-kit.ts";
import {
  AGENT_ANNOTATION,
  ANNOTATIONS,
  type EndpointProgress,
  type LearnedEndpoint,
  type MeshChange,
  type NodeObject,
  type PeerObject,
  type PlanInput,
  withAnnotations,
} from "../../../../src/mesh/index.ts";
import type { PublicKey } from "../../../../src/wireguard/index.ts";

const rarely = fc.nat(11).map((n) => n === 11);
const small = fc.nat(1_000);

/** Paths to these addresses have a small MTU. */
const NARROW = "198.51.100.";

/** @param isPlain leaves out NAT, conflicts and wide ranges, so that no endpoint change needs a full plan */
export function agentMeshes(isPlain: boolean): fc.Arbitrary<PlanInput> {
  const flaw = isPlain ? fc.constant(false) : rarely;
  const kinds = isPlain
    ? ["public"]
    : ["public", "public", "public", "private", "nat", "keepalive", "forced"];
  const member = fc.record({
    kind: fc.constantFrom(...kinds),
    isStale: flaw,
    isClone: fc.tuple(flaw, flaw).map(([a, b]) => a && b),
    hasRange: flaw,
    hasExternalIP: flaw,
    claims: rarely,
  });
  const location = fc.record({ members: fc.array(member, { minLength: 1, maxLength: 6 }), reusesLan: flaw });
  const ranges = ["0.0.0.0/0", "192.0.2.0/25", "172.16.0.0/12"];
  return fc
    .record({
      locations: fc.array(location, { minLength: 2, maxLength: 5 }),
      peers: fc.array(
        fc.record({ hasEndpoint: isPlain ? fc.constant(true) : fc.boolean(), isWide: flaw, small }),
        {
          minLength: 1,
          maxLength: 3,
        },
      ),
      agents: fc.constantFrom("test+level3", "test+level3", "test+level2", "kilo"),
      granularity: fc.constantFrom("location", "location", "full", "cross"),
      compatibility: fc.constantFrom("none", "none", "none", "flannel", "cilium"),
      encapsulate: fc.constantFrom("never", "always"),
      own: small,
    })
    .map(({ locations, peers, agents, own: ownAt, ...options }): PlanInput => {
      const hosts = locations.flatMap(({ members, reusesLan }, l) =>
        members.map((member, m) => ({
          ...member,
          location: l,
          member: m,
          id: l * 10 + m + 1,
          lan: `172.16.${reusesLan ? 0 : l}`,
        })),
      );
      const own = pick(hosts, ownAt);
      const nodes = hosts.map((host) =>
        host === own ? nodeOf({ ...host, isStale: false }, agents) : nodeOf(host, agents, agents === "kilo"),
      );
      const lanAddress = address(`${own.lan}.${own.member + 10}`);
      return {
        hostname: `n${own.location}-${own.member}`,
        now: NOW,
        nodes,
        peers: peers.map(({ hasEndpoint, isWide, small }, i) => ({
          metadata: { name: `p${i}` },
          spec: {
            publicKey: key(100 + i),
            allowedIPs: [`10.5.0.${i + 1}/32`, ...(isWide ? [pick(ranges, small)] : [])],
            endpoint: hasEndpoint ? { ip: `203.0.113.${100 + i}`, port: 51820 } : undefined,
          },
        })),
        options: meshOptions(options),
        claims: new Map(
          hosts.flatMap(({ claims, location, member }) =>
            claims ? [[`n${location}-${member}`, 1] as const] : [],
          ),
        ),
        resolve: (name) => (name === "known.example" ? [address("198.18.9.9")] : undefined),
        own: {
          publicKey: key(own.isClone ? 1 : own.id),
          mtu: 1420,
          pathMtus: (all) =>
            all.map(({ text }) => ({ link: "eth0", mtu: text.startsWith(NARROW) ? 1400 : 1500 })),
          addresses: [lanAddress, ...(own.kind === "public" ? [address(`203.0.113.${own.id}`)] : [])],
          connected: [prefix(`${own.lan}.0/24`)],
          gateway: address(`${own.lan}.1`),
          learned: [],
          endpointProgress: new Map(),
        },
      };
    });
}

interface Host extends Record<"isStale" | "isClone" | "hasRange" | "hasExternalIP", boolean> {
  readonly kind: string;
  readonly location: number;
  readonly member: number;
  readonly id: number;
  readonly lan: string;
}

function nodeOf(host: Host, version: string, kilo = false): NodeObject {
  const { kind, location, member, id, lan } = host;
  const [internal, external] = [`${lan}.${member + 10}`, `203.0.113.${id}`];
  const object = node({
    name: `n${location}-${member}`,
    location: `l${location}`,
    endpoint: `${kind === "public" ? external : internal}:51820`,
    internalIP: `${internal}/24`,
    podCIDR: `10.244.${id}.0/24`,
    key: key(host.isClone ? 1 : id),
    lastSeen: host.isStale ? NOW - 1_000 : NOW,
    kilo,
    version: `${version}${kind === "nat" ? "+nat" : ""}`,
    annotations: {
      "persistent-keepalive": kind === "keepalive" ? "10" : undefined,
      "wireguard-ip": host.isStale ? `10.4.0.${100 + id}/16` : undefined,
      "force-endpoint": kind === "forced" ? `${external}:4500` : undefined,
      "allowed-location-ips": host.hasRange ? "192.0.2.128/25" : undefined,
    },
  });
  const addresses = [
    { type: "InternalIP", address: internal },
    ...(host.hasExternalIP ? [{ type: "ExternalIP", address: `203.0.113.${200 + (id % 2)}` }] : []),
  ];
  return { ...object, status: { addresses } };
}

/** Without a change, the input differs in what only a reconcile observes. */
export type Step = (input: PlanInput) => { readonly input: PlanInput; readonly change?: MeshChange };

export interface NamedStep {
  readonly name: string;
  readonly run: Step;
}

/** Unique, and outside every range of a plain mesh. */
export function ordinaryEndpoint(serial: number): string {
  return `203.0.113.${(serial % 3) + 150}:${40_000 + serial}`;
}

/** Few enough that they collide, and half of them in places that matter to routes or MTUs. */
const endpoints = fc.oneof(
  { weight: 5, arbitrary: fc.nat(9).map(ordinaryEndpoint) },
  {
    weight: 3,
    arbitrary: fc
      .tuple(
        fc.constantFrom(
          ...["203.0.113.1", "203.0.113.11", "203.0.113.200", "192.0.2.5", "192.0.2.200", `${NARROW}7`],
          ...["172.16.0.10", "172.16.1.10", "172.16.1.11", "172.16.0.99", "192.168.7.7", "10.244.11.5"],
          ...["10.5.0.1", "10.4.0.2", "127.0.0.1", "[2001:db8::1]"],
        ),
        fc.constantFrom(51820, 4500),
      )
      .map(([host, port]) => `${host}:${port}`),
  },
);

export function steps(): fc.Arbitrary<NamedStep> {
  const step = <Values extends unknown[]>(
    create: (...values: Values) => Step,
    ...values: { [At in keyof Values]: fc.Arbitrary<Values[At]> }
  ) =>
    fc
      .tuple<Values>(...values)
      .map((args): NamedStep => ({ name: `${create.name} ${JSON.stringify(args)}`, run: create(...args) }));
  const maybe = fc.option(endpoints, { nil: undefined });
  const announced = fc.oneof(
    { weight: 8, arbitrary: endpoints },
    fc.constantFrom("known.example:1", "x.example:1", ""),
  );
  return fc.oneof(
    { weight: 4, arbitrary: step(moveNode, small, announced) },
    { weight: 5, arbitrary: step(report, small, fc.nat(7), maybe) },
    { weight: 2, arbitrary: step(movePeer, small, maybe, fc.constantFrom(0, 25)) },
    { weight: 2, arbitrary: step(progress, small, maybe, fc.boolean(), fc.boolean()) },
    { weight: 3, arbitrary: step(resync, fc.nat(7), maybe, fc.constantFrom(0, 30, 200)) },
    step(changePort, small),
    step(cordon, small),
    step(
      annotate,
      small,
      fc.constantFrom(
        ...Object.values(ANNOTATIONS).filter((name) => name !== ANNOTATIONS.lastSeen),
        "kilomesh.io/other",
        "example.com/note",
      ),
      fc.constantFrom("", "25", "true", "l0", "10.4.0.9/16", "198.18.3.3:1"),
    ),
  );
}

export function moveNode(at: number, text: string): Step {
  return changeNode(at, (old) => {
    const isForced = old.metadata.annotations?.[ANNOTATIONS.forceEndpoint] !== undefined;
    return withAnnotations(old, { [isForced ? ANNOTATIONS.forceEndpoint : ANNOTATIONS.endpoint]: text });
  });
}

function changePort(at: number): Step {
  return changeNode(at, (old) => {
    const text = old.metadata.annotations?.[ANNOTATIONS.endpoint] ?? "";
    return withAnnotations(old, { [ANNOTATIONS.endpoint]: text.replace(/\d+$/, String(1_000 + at)) });
  });
}

/** Sets or removes one entry of a `discovered-endpoints` annotation. */
export function report(at: number, subject: number | PublicKey, text: string | undefined): Step {
  return (input) =>
    changeNode(at, (old) => {
      const publicKey = typeof subject === "number" ? keyAt(input, subject) : subject;
      const written = old.metadata.annotations?.[ANNOTATIONS.discoveredEndpoints];
      const entries = written?.startsWith("{") ? JSON.parse(written) : {};
      const seen = text === undefined ? undefined : endpoint(text);
      const all = { ...entries, [publicKey]: seen && { IP: seen.address.text, Port: seen.port } };
      return withAnnotations(old, { [ANNOTATIONS.discoveredEndpoints]: JSON.stringify(all) });
    })(input);
}

function cordon(at: number): Step {
  return changeNode(at, (old) => ({
    ...old,
    spec: { ...old.spec, unschedulable: !old.spec?.unschedulable },
  }));
}

export function annotate(at: number, name: string, text: string): Step {
  return changeNode(at, (old) => withAnnotations(old, { [name]: text }));
}

export function movePeer(at: number, text: string | undefined, persistentKeepalive: number): Step {
  return (input) => {
    const previous = pick(input.peers, at);
    const moved = text === undefined ? undefined : endpoint(text);
    const spec = {
      ...previous.spec,
      ...(moved && { endpoint: { ip: moved.address.text, port: moved.port } }),
    };
    const object: PeerObject = { ...previous, spec: { ...spec, persistentKeepalive } };
    const peers = input.peers.map((each) => (each === previous ? object : each));
    return { input: { ...input, peers }, change: { kind: "peer", previous, object } };
  };
}

/** A tunnel gets an answer, or gives up its announced endpoint. */
function progress(at: number, answered: string | undefined, isSearching: boolean, skips: boolean): Step {
  return (input) => {
    const { annotations = {} } = pick(input.nodes, at).metadata;
    const publicKey = annotations[ANNOTATIONS.key] as PublicKey;
    const state: EndpointProgress = {
      announced: undefined,
      answered: answered === undefined ? undefined : endpoint(answered),
      isRecent: !isSearching,
      isSearching,
      skipped: new Set(skips ? [annotations[ANNOTATIONS.endpoint] ?? ""] : []),
    };
    const endpointProgress = new Map(input.own.endpointProgress).set(publicKey, state);
    return {
      input: { ...input, own: { ...input.own, endpointProgress } },
      change: { kind: "tunnel", publicKey },
    };
  };
}

/** Time passes, the live nodes check in, and the device may have learned an endpoint. */
export function resync(subject: number, text: string | undefined, seconds: number): Step {
  return (input) => {
    const now = input.now + seconds;
    const nodes = input.nodes.map((each) => {
      const { annotations = {} } = each.metadata;
      if (annotations[ANNOTATIONS.lastSeen] !== String(input.now)) return each;
      const agent = annotations[AGENT_ANNOTATION]?.replace(/\d+$/, String(now));
      return withAnnotations(each, {
        [ANNOTATIONS.lastSeen]: String(now),
        ...(agent && { [AGENT_ANNOTATION]: agent }),
      });
    });
    const publicKey = keyAt(input, subject);
    const times = { latestHandshake: now, lastReceivedAt: now, publishedSince: subject % 2 === 0 ? now : 0 };
    const learned: readonly LearnedEndpoint[] =
      text === undefined
        ? input.own.learned
        : [
            ...input.own.learned.filter((entry) => entry.publicKey !== publicKey),
            { publicKey, endpoint: endpoint(text), ...times },
          ];
    return { input: { ...input, now, nodes, own: { ...input.own, learned } } };
  };
}

/** Never changes the agent's own Node. */
function changeNode(at: number, change: (old: NodeObject) => NodeObject): Step {
  return (input) => {
    const previous = pick(
      input.nodes.filter(({ metadata }) => metadata.name !== input.hostname),
      at,
    );
    const object = change(previous);
    const nodes = input.nodes.map((each) => (each === previous ? object : each));
    return { input: { ...input, nodes }, change: { kind: "node", previous, object } };
  };
}

/** The key of a Peer, of nothing, or of one of a few nodes, so that steps often concern the same one. */
function keyAt({ nodes }: PlanInput, at: number): PublicKey {
  if (at < 2) return key(at === 0 ? 100 : 200);
  return pick(nodes, at * 3).metadata.annotations?.[ANNOTATIONS.key] as PublicKey;
}

function pick<Item>(items: readonly Item[], at: number): Item {
  return items[at % items.length] as Item;
}
