/** Generates Nodes and Peers with the mistakes that an API server without schema validation would accept. */
import fc from "fast-check";
import type { RawObject } from "../../../../src/kube/objects.ts";
import { key, NOW } from "../../../../src/mesh/fixtures.test-kit.ts";
import { agentAnnotation } from "../../../../src/mesh/index.ts";

/** Byte order, code unit order and numeric order differ among these. */
const NODE_NAMES = ["n0", "n1", "n10", "n2", "N3", "n-4", "n.5", "ü6", "\u{10000}7", "\uff5e8"];

/** The list is short so that nodes often share an address. */
const INTERNAL_IPS = [
  "10.0.0.1/24",
  "10.0.0.2/24",
  "10.0.1.3/24",
  "10.0.0.4/32",
  "fd00:1::1/64",
  "203.0.113.1/32",
  "10.244.1.9/24",
  "10.4.0.2/16",
];
const ODD_INTERNAL_IPS = [
  "",
  "-",
  "10.0.0.1",
  "127.0.0.1/8",
  "0.0.0.0/0",
  "169.254.1.1/16",
  "::1/128",
  "fe80::1/64",
];
const ENDPOINTS = [
  "203.0.113.1:51820",
  "203.0.113.2:51821",
  "198.51.100.2:51820",
  "10.0.0.1:51820",
  "10.0.1.3:4000",
  "[2001:db8::1]:51820",
  "node.example:51820",
  "many.example:51820",
];
const ODD_ENDPOINTS = [
  "-",
  "",
  "127.0.0.1:51820",
  "203.0.113.1",
  "203.0.113.1:0",
  "203.0.113.1:65536",
  "2001:db8::1:51820",
  "gone.example:1",
  "Upper.example:2",
  "10.244.1.9:51820",
  "10.4.0.1:51820",
];
const POD_CIDRS = [
  "10.244.0.0/24",
  "10.244.1.0/24",
  "10.244.2.0/24",
  "10.244.3.0/25",
  "fd00:244::/64",
  "10.244.0.0/16",
];
const ODD_POD_CIDRS = [
  "0.0.0.0/0",
  "10.244.1.7/24",
  "10.0.0.0/8",
  "203.0.113.0/24",
  "10.4.0.0/16",
  "::/0",
  "10.244.0.0",
];
const LOCATION_IPS = [
  "192.168.1.0/24",
  "192.168.1.7/32, 10.0.0.0/8",
  "203.0.113.0/24",
  "10.244.1.0/24,10.4.0.1/32",
  "192.168.0.0/16,192.168.1.0/24",
];
const ODD_LOCATION_IPS = ["0.0.0.0/0", ",,", "192.168.1.1", "192.168.1.0/24;10.0.0.0/8", "::/0, x"];
const ALLOWED_IPS = [
  "10.5.0.1/24",
  "10.5.0.2/24",
  "10.5.0.0/16",
  "10.5.0.9/32",
  "10.244.0.0/24",
  "10.4.0.1/32",
  "203.0.113.0/24",
  "10.0.0.2/32",
  "fd00:5::/64",
  "0.0.0.0/0",
  "::/0",
  "10.244.0.0/16",
];
const ODD_ALLOWED_IPS = ["10.5.0.1", "foo", "", "10.5.0.0/33", "127.0.0.0/8", "224.0.0.0/4"];

const JUNK = fc.oneof(
  fc.string({ maxLength: 30 }),
  fc.string({ unit: "binary", maxLength: 10 }),
  fc.constantFrom(
    "null",
    "01.2.3.4/8",
    "1.2.3.4/-1",
    "::ffff:1.2.3.4/128",
    "1.2.3.4%eth0/8",
    "x".repeat(5_000),
    "{}",
    "[]",
  ),
);

/** Generates Nodes with distinct names, in any order. */
export function rawNodes(maxLength: number): fc.Arbitrary<RawObject[]> {
  return fc.shuffledSubarray(NODE_NAMES, { minLength: 1, maxLength }).chain((names) => {
    return fc.tuple(...names.map(rawNode));
  });
}

/** Generates Peers with distinct names, some of which are also node names. */
export function rawPeers(maxLength: number): fc.Arbitrary<RawObject[]> {
  const names = ["p0", "p1", "n1", "n10", "P2", "ü3"];
  return fc.shuffledSubarray(names, { maxLength }).chain((chosen) => fc.tuple(...chosen.map(rawPeer)));
}

/** Generates a Node without a key, which is excluded from the mesh and does not affect its mode. */
export function keylessNode(name: string): fc.Arbitrary<RawObject> {
  return rawNode(name).map((node) => {
    const annotations = { ...(node.metadata.annotations as Record<string, unknown>) };
    delete annotations["kilo.squat.ai/key"];
    return { ...node, metadata: { ...node.metadata, annotations } } as RawObject;
  });
}

/** Spreads objects over a few ages, so that conflicts have incumbents as well as ties. */
function creationTimeOf(content: unknown): string | undefined {
  const times = [undefined, "2020-01-01T00:00:00Z", "2021-01-01T00:00:00Z", "soon"];
  return times[JSON.stringify(content).length % times.length];
}

export function rawNode(name: string): fc.Arbitrary<RawObject> {
  const annotations = fc.record(
    {
      "internal-ip": usuallyValid(INTERNAL_IPS, ODD_INTERNAL_IPS),
      "force-internal-ip": oftenMissing(usuallyValid(INTERNAL_IPS, ODD_INTERNAL_IPS)),
      endpoint: usuallyValid(ENDPOINTS, ODD_ENDPOINTS),
      "force-endpoint": oftenMissing(usuallyValid(ENDPOINTS, ODD_ENDPOINTS)),
      key: usuallyValid([1, 2, 3, 4, 5, 6, 7, 8, 9].map(key), ["", "AAAA", " x "]),
      location: oftenMissing(usuallyValid(["", "A", "B", "node:n1"], [])),
      "allowed-location-ips": oftenMissing(usuallyValid(LOCATION_IPS, ODD_LOCATION_IPS)),
      "persistent-keepalive": oftenMissing(
        usuallyValid(["0", "10", "25"], ["-1", "65536", "1.5", "9".repeat(400)]),
      ),
      leader: oftenMissing(usuallyValid(["true", "", "false"], [])),
      granularity: oftenMissing(usuallyValid(["location", "full", "cross"], ["auto"])),
      "wireguard-ip": oftenMissing(usuallyValid(["10.4.0.1/16", "10.4.0.9/16"], ["", "10.9.9.9/8"])),
      "discovered-endpoints": oftenMissing(discoveredEndpoints()),
      "cni-compatibility-ip": oftenMissing(
        usuallyValid(["10.244.1.1/32", "fd00:244::9/128"], ["10.244.1.1"]),
      ),
      "never-heard-of": oftenMissing(JUNK),
    },
    { noNullPrototype: true },
  );
  const age = fc.constantFrom(0, 0, 0, 30, 59, 60, 90, -30, -90, -1e9);
  const agent = fc.constantFrom("kilomesh", "kilomesh", "kilomesh", "kilo", "rolled back", "garbled");
  const label = fc.oneof(
    { weight: 5, arbitrary: fc.constantFrom("A", "B", "") },
    { weight: 1, arbitrary: fc.jsonValue() },
  );
  return fc
    .record({ annotations, age, agent, label, spec: nodeSpec() })
    .map(({ annotations: shortNames, age: seconds, agent: kind, label: region, spec }) => {
      const lastSeen = NOW - seconds;
      return {
        metadata: {
          name,
          creationTimestamp: creationTimeOf(shortNames),
          labels: { "topology.kubernetes.io/region": region },
          annotations: {
            ...byFullName(shortNames),
            "kilo.squat.ai/last-seen": String(lastSeen),
            ...agentOf(kind, lastSeen),
          },
        },
        spec,
      } as unknown as RawObject;
    });
}

export function rawPeer(name: string): fc.Arbitrary<RawObject> {
  const ip = oftenMissing(
    usuallyValid(["203.0.113.7", "10.5.0.9", "10.0.0.1", "2001:db8::7"], ["", "127.0.0.1", "203.0.113.1:1"]),
  );
  const dns = oftenMissing(
    usuallyValid(["peer.example", "node.example"], ["", "gone.example", "UPPER", "a..b"]),
  );
  const port = usuallyWellTyped(
    fc.constantFrom<unknown>(51820, 1),
    fc.constantFrom<unknown>(0, -1, 65536, 1.5, "51820", null),
  );
  const spec = fc.record(
    {
      allowedIPs: usuallyWellTyped(
        fc.array(usuallyValid(ALLOWED_IPS, ODD_ALLOWED_IPS), { maxLength: 4 }),
        fc.jsonValue(),
      ),
      publicKey: usuallyValid([1, 2, 5, 10, 11, 12, 13].map(key), ["", "AAAA"]),
      presharedKey: oftenMissing(usuallyValid([key(60), key(61)], ["", "AAAA", `${"A".repeat(43)}=`])),
      persistentKeepalive: oftenMissing(
        usuallyWellTyped(
          fc.constantFrom<unknown>(0, 25),
          fc.constantFrom<unknown>(-1, 65536, 0.5, "25", null),
        ),
      ),
      endpoint: oftenMissing(
        usuallyWellTyped(
          fc.oneof(
            fc.record(
              { dnsOrIP: fc.record({ ip, dns }, { noNullPrototype: true }), port },
              { noNullPrototype: true },
            ),
            fc.record({ ip, port }, { noNullPrototype: true }),
          ),
          fc.jsonValue(),
        ),
      ),
    },
    { noNullPrototype: true },
  );
  return usuallyWellTyped(spec, fc.jsonValue()).map(
    (value) =>
      ({ metadata: { name, creationTimestamp: creationTimeOf(value) }, spec: value }) as unknown as RawObject,
  );
}

function nodeSpec(): fc.Arbitrary<unknown> {
  const podCIDR = usuallyValid(POD_CIDRS, ODD_POD_CIDRS);
  const spec = fc.record(
    {
      podCIDR,
      podCIDRs: oftenMissing(usuallyWellTyped(fc.array(podCIDR, { maxLength: 3 }), fc.jsonValue())),
    },
    { requiredKeys: ["podCIDRs"], noNullPrototype: true },
  );
  return fc.oneof({ weight: 19, arbitrary: spec }, { weight: 1, arbitrary: fc.jsonValue() });
}

function discoveredEndpoints(): fc.Arbitrary<unknown> {
  const address = fc.constantFrom("203.0.113.50", "10.0.0.1", "2001:db8::50", "", "x", "127.0.0.1");
  const entry = fc.record({
    IP: address,
    Port: fc.constantFrom<unknown>(51820, 0, -1, "1", null),
    Zone: fc.constantFrom("", "eth0"),
  });
  const good = fc
    .dictionary(fc.constantFrom(key(2), key(5), key(11), "AAAA"), entry, { maxKeys: 3 })
    .map((map) => JSON.stringify(map));
  return fc.oneof(
    { weight: 4, arbitrary: good },
    { weight: 1, arbitrary: fc.oneof(fc.json(), JUNK, fc.jsonValue()) },
  );
}

/** `rolled back` means that Kilo's agent checks in, and the Kilomesh annotation is left over. */
function agentOf(kind: string, lastSeen: number): Record<string, string> {
  if (kind === "kilo") return {};
  const text = { "rolled back": agentAnnotation("1.0.0", lastSeen - 30), garbled: " " }[kind];
  return { "kilomesh.io/agent": text ?? agentAnnotation("1.0.0", lastSeen) };
}

function byFullName(shortNames: Readonly<Record<string, unknown>>): Record<string, unknown> {
  const present = Object.entries(shortNames).filter(([, value]) => value !== undefined);
  return Object.fromEntries(present.map(([name, value]) => [`kilo.squat.ai/${name}`, value]));
}

/** Usually picks a valid value, sometimes a known invalid one, and rarely junk. */
function usuallyValid(good: readonly string[], odd: readonly string[]): fc.Arbitrary<string> {
  const known = { weight: 14, arbitrary: fc.constantFrom(...good) };
  const junk = { weight: 1, arbitrary: JUNK };
  return odd.length === 0
    ? fc.oneof(known, junk)
    : fc.oneof(known, { weight: 2, arbitrary: fc.constantFrom(...odd) }, junk);
}

function usuallyWellTyped<Good, Wrong>(
  good: fc.Arbitrary<Good>,
  wrong: fc.Arbitrary<Wrong>,
): fc.Arbitrary<Good | Wrong> {
  return fc.oneof({ weight: 14, arbitrary: good }, { weight: 1, arbitrary: wrong });
}

function oftenMissing<Value>(value: fc.Arbitrary<Value>): fc.Arbitrary<Value | undefined> {
  return fc.option(value, { nil: undefined, freq: 1 });
}
