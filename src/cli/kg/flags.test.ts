import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { UsageError } from "../framework/errors.ts";
import { AGENT_FLAGS, agentOptions } from "./flags.ts";
import { parseAgentFlags } from "./kilo-syntax.ts";

/** Every flag of Kilo's `kg`, with its default. */
const KILO_FLAGS = {
  backend: "kubernetes",
  "clean-up": "true",
  "clean-up-interface": "false",
  "create-interface": "true",
  cni: "true",
  "cni-path": "/etc/cni/net.d/10-kilo.conflist",
  compatibility: undefined,
  encapsulate: "always",
  hostname: undefined,
  interface: "kilo0",
  "internal-cidr": undefined,
  "iptables-forward-rules": "false",
  kubeconfig: undefined,
  master: undefined,
  listen: ":1107",
  local: "true",
  "log-level": "info",
  "mesh-granularity": "location",
  mtu: "auto",
  port: "51820",
  "prioritise-private-addresses": "false",
  "resync-period": "30s",
  "service-cidr": undefined,
  subnet: "10.4.0.0/16",
  "topology-label": "topology.kubernetes.io/region",
};

describe("the agent's flags", () => {
  it("include all of Kilo's, with the same defaults", () => {
    for (const [name, defaultText] of Object.entries(KILO_FLAGS)) {
      const flag = Object.values(AGENT_FLAGS).find((known) => known.name === name);
      assert.ok(flag !== undefined, `--${name} is missing`);
      assert.equal(flag.defaultText, defaultText, `default of --${name}`);
    }
    const names = Object.values(AGENT_FLAGS).map(({ name }) => name);
    assert.equal(new Set(names).size, names.length, "duplicate flag");
  });

  it("become the agent's options", () => {
    const options = parse();
    assert.equal(options.hostname, "system-name");
    assert.equal(options.resyncPeriod, 30);
    assert.equal(options.mtu, "auto");
    assert.equal(options.mesh.subnet.text, "10.4.0.0/16");
    assert.equal(options.mesh.compatibility, "none");
    const given = parse("--hostname=a1", "--mtu=1400", "--wireguard=kernel", "--local=false");
    assert.deepEqual(
      [given.hostname, given.mtu, given.wireguard, given.mesh.local],
      ["a1", 1400, "kernel", false],
    );
  });

  it("name an unsupported CNI or backend instead of ignoring it", () => {
    rejects("--compatibility=calico", /--compatibility: expected one of flannel, cilium \(calico\)/);
    rejects("--backend=etcd", /--backend: expected one of kubernetes \(etcd\)/);
  });

  it("reject an invalid listen address before anything starts", () => {
    for (const bad of ["foo", "1107", ":65536", "::1:80"])
      rejects(`--listen=${bad}`, /cannot use --listen: expected HOST:PORT, \[IPv6\]:PORT/);
    assert.equal(parse("--listen=[::1]:0").listen, "[::1]:0");
  });

  it("reject an interface name that the kernel would reject", () => {
    rejects("--interface=sixteen-letters-", /--interface: expected 1 to 15 characters/);
    rejects("--interface=a/b", /--interface/);
  });
});

function parse(...args: string[]) {
  return agentOptions(parseAgentFlags(AGENT_FLAGS, args, () => {}).values, "system-name");
}

function rejects(flag: string, message: RegExp): void {
  assert.throws(
    () => parse(flag),
    (error) => error instanceof UsageError && message.test(error.message),
  );
}

it("--log-level takes only the names that Kilo accepts", () => {
  for (const text of ["", "INFO", "trace", "warning", "toString"])
    assert.throws(() => AGENT_FLAGS.logLevel.parse(text, "info"), /--log-level/);
});
