import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { parseInterfaceAddress } from "../../ip/index.ts";
import type { HostFacts } from "../../linux/index.ts";
import { node, prefix } from "../../mesh/fixtures.test-kit.ts";
import { createFakeClock } from "../../runtime/fake-clock.test-kit.ts";
import type { AgentOptions } from "../options.ts";
import { AddressSelector, discoveryProblems, hostnameAddresses } from "./addresses.ts";

it("resolves the hostname, or returns no address if the lookup fails or times out", async () => {
  const clock = createFakeClock();
  const texts = async (lookup: (name: string) => Promise<readonly string[]>) =>
    (await hostnameAddresses("a1", lookup, clock)).map(({ text }) => text);
  assert.deepEqual(await texts(async () => ["127.0.1.1", "95.216.0.10", "fe80::1%eth0"]), [
    "127.0.1.1",
    "95.216.0.10",
  ]);
  assert.deepEqual(await texts(() => Promise.reject(new Error("ENOTFOUND"))), []);
  const hanging = texts(() => new Promise(() => {}));
  await clock.advance(1_000);
  assert.deepEqual(await hanging, []);
});

it("keeps an announced address on a VPN, unless it came from force-internal-ip", () => {
  const vpn = "100.64.0.7/32";
  const link = (name: string, kind: string | undefined, text: string) => ({
    name,
    kind,
    up: true,
    loopback: false,
    addresses: [parseInterfaceAddress(text)],
  });
  const links = [link("eth0", undefined, "10.0.0.1/24"), link("tailscale0", "tun", vpn)];
  const selector = new AddressSelector({ interface: "kilo0" } as AgentOptions, []);
  const select = (forced?: string) =>
    selector.select(node({ name: "a", internalIP: vpn, annotations: { "force-internal-ip": forced } }), {
      links,
    } as unknown as HostFacts).privateLink;
  assert.deepEqual([select(), select(vpn), select()], ["tailscale0", "eth0", "eth0"]);
});

const linkWith = (name: string, kind: string | undefined, text: string) => ({
  name,
  kind,
  up: true,
  loopback: false,
  addresses: [parseInterfaceAddress(text)],
});
const TAILSCALE = linkWith("tailscale0", "tun", "100.64.0.7/32");

/** Selects for a Node whose InternalIP is the address of `TAILSCALE`. */
function tailscaleSelector(options: Partial<AgentOptions> = {}) {
  const selector = new AddressSelector({ interface: "kilo0", ...options } as AgentOptions, []);
  return (links: readonly unknown[], endpoint?: string, internalIP?: string) => {
    const annotations = {
      ...(endpoint !== undefined && { "kilo.squat.ai/endpoint": endpoint }),
      ...(internalIP !== undefined && { "kilo.squat.ai/internal-ip": internalIP }),
    };
    const status = { addresses: [{ type: "InternalIP", address: "100.64.0.7" }] };
    const localNode = { metadata: { name: "a", annotations }, status };
    return selector.select(localNode, { links } as unknown as HostFacts).internalIP?.text;
  };
}

it("leaves an upgraded node without an internal IP until the user asks for one", () => {
  const links = [linkWith("eth0", undefined, "203.0.113.5/24"), TAILSCALE];
  const endpoint = "203.0.113.5:51820";
  const select = tailscaleSelector();
  assert.equal(select(links, endpoint, ""), undefined);
  assert.equal(select(links, endpoint, ""), undefined);
  assert.equal(select(links, endpoint), "100.64.0.7/32", "the annotation was deleted");
  const filtered = tailscaleSelector({ internalCIDRs: [prefix("100.64.0.0/10")] });
  assert.equal(filtered(links, endpoint, ""), "100.64.0.7/32");
});

it("moves a new node to its InternalIP when the VPN comes up after the agent", () => {
  const uplink = linkWith("eth0", undefined, "10.0.0.1/24");
  const select = tailscaleSelector();
  assert.equal(select([uplink]), "10.0.0.1/24");
  assert.equal(select([uplink], "10.0.0.1:51820", "10.0.0.1/24"), "10.0.0.1/24");
  assert.equal(select([uplink, TAILSCALE], "10.0.0.1:51820", "10.0.0.1/24"), "100.64.0.7/32");
});

it("reports an --internal-cidr that matches nothing, unless the internal IP is forced", () => {
  const discovered = { external: parseInterfaceAddress("10.0.0.1/24")?.address };
  const reasons = (forced: string | undefined, internalCIDRs = [prefix("172.16.0.0/12")]) =>
    discoveryProblems(node({ name: "a", annotations: { "force-internal-ip": forced } }), discovered, {
      internalCIDRs,
    }).map(({ reason }) => reason);
  assert.deepEqual(reasons(undefined), ["internal-cidr-unmatched"]);
  assert.deepEqual([reasons("-"), reasons(undefined, [])], [[], []]);
});

describe("an InternalIP in the pod network", () => {
  const UPLINK = linkWith("eth0", undefined, "10.0.0.1/24");

  /** Returns the internal IP and the endpoint. */
  function select(links: readonly unknown[], internalIP: string, isAnnounced = false) {
    const endpoint = `${internalIP.includes(":") ? `[${internalIP}]` : internalIP}:51820`;
    const localNode = {
      ...node({
        name: "a",
        podCIDRs: ["10.42.1.0/24", "2001:db8:42::/64"],
        ...(isAnnounced ? { endpoint, internalIP: `${internalIP}/32` } : {}),
      }),
      status: { addresses: [{ type: "InternalIP", address: internalIP }] },
    };
    const facts = { links, defaultRoute: { link: "eth0" } } as unknown as HostFacts;
    const selected = new AddressSelector({ interface: "kilo0" } as AgentOptions, []).select(localNode, facts);
    return [selected.internalIP?.address.text, selected.external?.text];
  }

  for (const [name, kind, address, length] of [
    ["cni0", "bridge", "10.42.1.1", 24],
    ["flannel.1", "vxlan", "10.42.1.0", 32],
    ["pods", "bridge", "10.42.1.1", 24],
    ["pods", "bridge", "2001:db8:42::1", 64],
    ["antrea-gw0", "openvswitch", "10.42.1.1", 24],
    ["lo", undefined, "2001:db8:42::1", 128],
    // Cilium's own IPAM ignores the Node's pod CIDRs.
    ["cilium_host", "veth", "10.200.0.7", 32],
  ] as const) {
    it(`is neither the internal IP nor the endpoint: ${address} on ${name}`, () => {
      const links = [UPLINK, { ...linkWith(name, kind, `${address}/${length}`), loopback: name === "lo" }];
      assert.deepEqual(select(links, address), ["10.0.0.1", "10.0.0.1"]);
      assert.deepEqual(select(links, address, true), ["10.0.0.1", "10.0.0.1"], "an older agent announced it");
    });
  }

  it("counts on the uplink only if that has no other address of the family", () => {
    const both = { ...UPLINK, addresses: [parseInterfaceAddress("10.42.1.1/32"), ...UPLINK.addresses] };
    assert.deepEqual(select([both], "10.42.1.1"), ["10.0.0.1", "10.0.0.1"]);
    const uplink = linkWith("eth0", undefined, "2001:db8:42::1/64");
    assert.deepEqual(select([uplink], "2001:db8:42::1"), [undefined, "2001:db8:42::1"]);
  });
});
