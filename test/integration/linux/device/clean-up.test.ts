/** `kg clean-up` on a host with both kg's and foreign objects, while the API server is unreachable. */
import assert from "node:assert/strict";
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, describe, test } from "node:test";
import { parsePrefix } from "../../../../src/ip/index.ts";
import { createCniFile } from "../../../../src/linux/index.ts";
import { NFT_TABLE, POLICY_TABLE, ROUTE_PROTOCOL, RULE_PRIORITY } from "../../../../src/mesh/index.ts";
import { type DeviceKind, KINDS } from "./kinds.ts";
import { type Outcome, runKg } from "./program.ts";
import { assertSandbox, run } from "./sandbox.ts";

const HOST = "t-clean";
const LINK = "kclean";
const OWN = `protocol ${ROUTE_PROTOCOL}`;

/** The file of another network, in the same directory as kg's. */
const FOREIGN_CNI = '{"cniVersion":"0.4.0","name":"cbr0","plugins":[{"type":"flannel"}]}\n';

/** An arbitrary key. The test only checks that the file is unchanged. */
const KEY = "QABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnGA=";

for (const kind of KINDS) describeCleanUp(kind);

function describeCleanUp(kind: DeviceKind): void {
  describe(`kg clean-up without an API server: ${kind}`, () => {
    const folder = mkdtempSync(join(tmpdir(), "kilomesh-clean-"));
    const cni = join(folder, "net.d");
    const own = join(cni, "10-kilo.conflist");
    const foreign = join(cni, "20-flannel.conflist");
    const key = join(folder, "state/key");
    let foreignState: string;

    before(async () => {
      assertSandbox();
      mkdirSync(cni);
      mkdirSync(join(folder, "state"));
      writeFileSync(key, KEY, { mode: 0o600 });
      writeFileSync(foreign, FOREIGN_CNI);
      run(`ip netns add ${HOST}`);
      onHost(FOREIGN_OBJECTS);
      foreignState = dumpHost();
      onHost(kind === "kernel" ? `ip link add ${LINK} type wireguard` : `wireguard-go ${LINK}`);
      onHost(KG_OBJECTS);
      const range = parsePrefix("10.2.0.0/24");
      assert.ok(range !== undefined);
      await createCniFile({ path: own }).write({ ranges: [range], mtu: 1420 });
    });

    after(() => {
      // wireguard-go exits when its socket is removed.
      rmSync(`/run/wireguard/${LINK}.sock`, { force: true });
      run(`ip netns delete ${HOST}`);
      rmSync(folder, { recursive: true });
    });

    function cleanUp(path = own): Promise<Outcome> {
      const flags = [
        `--interface=${LINK}`,
        "--hostname=a1",
        `--wireguard=${kind}`,
        `--cni-path=${path}`,
        `--state-folder=${join(folder, "state")}`,
        "--master=http://127.0.0.1:1",
      ];
      return runKg(["clean-up", ...flags], { prefix: ["ip", "netns", "exec", HOST] });
    }

    test("removes and lists kg's objects, keeps foreign ones, and exits with 1 because the Node is unreachable", async () => {
      assert.notEqual(dumpHost(), foreignState);
      const { exitCode, stdout, errorLines } = await cleanUp();
      const lines = stdout.trimEnd().split("\n");
      assert.match(
        lines[0] ?? "",
        /^kept annotations of Node a1: .*ECONNREFUSED.*; remove them with kubectl/,
      );
      assert.deepEqual(lines.slice(1).sort(), [
        "not clean: see what was kept above",
        `removed CNI file ${own}`,
        `removed WireGuard link ${LINK} (${kind})`,
        "removed bridge kube-bridge",
        `removed nftables table inet ${NFT_TABLE}`,
        `removed route 10.2.1.0/24 dev ${LINK}`,
        "removed route 10.2.2.0/24 via 192.0.2.9",
        "removed route fd00:2::/64",
        "removed route unreachable 10.2.0.0/16 metric 4000000000",
        `removed rule ${RULE_PRIORITY}: from all to 10.2.3.0/24 lookup ${POLICY_TABLE}`,
      ]);
      assert.deepEqual([exitCode, errorLines], [1, []]);
      assert.equal(dumpHost(), foreignState);
      assert.deepEqual(readdirSync(cni), ["20-flannel.conflist"]);
      assert.equal(readFileSync(foreign, "utf8"), FOREIGN_CNI);
      assert.equal(readFileSync(key, "utf8"), KEY);
      assert.ok(!existsSync(`/run/wireguard/${LINK}.sock`), "the socket of the device was left");
    });

    test("keeps the pod bridge while a pod is attached", async () => {
      onHost("ip link add kube-bridge type bridge\nip link add t-clean-c type veth peer name t-clean-d");
      onHost("ip link set t-clean-c master kube-bridge");
      const { stdout } = await cleanUp();
      assert.match(stdout, /^kept bridge kube-bridge until the next reboot: 1 pod is attached$/m);
      onHost("ip link delete t-clean-c\nip link delete kube-bridge");
    });

    test("removes nothing on a second run, and keeps a foreign CNI file at --cni-path", async () => {
      const { exitCode, stdout } = await cleanUp(foreign);
      assert.doesNotMatch(stdout, /^removed/m);
      assert.match(stdout, /^kept CNI file .*: another program wrote or changed it$/m);
      assert.match(stdout, /^kept annotations of Node a1: /);
      assert.equal(exitCode, 1);
      assert.equal(dumpHost(), foreignState);
      assert.equal(readFileSync(foreign, "utf8"), FOREIGN_CNI);
    });
  });
}

/** These resemble kg's objects, but have another route protocol or table family. */
const FOREIGN_OBJECTS = `
  ip link set lo up
  ip link add t-clean-a type veth peer name t-clean-b
  ip addr add 192.0.2.1/24 dev t-clean-a
  ip link set t-clean-a up
  ip link set t-clean-b up
  ip route add 10.2.9.0/24 via 192.0.2.9 protocol static
  ip route add unreachable 10.9.0.0/16 metric 4000000000 protocol static
  ip route add 10.2.9.0/24 dev t-clean-a table ${POLICY_TABLE} protocol static
  ip -6 route add fd00:9::/64 dev t-clean-a protocol static
  ip rule add to 10.2.9.0/24 lookup ${POLICY_TABLE} priority ${RULE_PRIORITY} protocol static
  nft add table ip ${NFT_TABLE}
  nft add table inet others
  nft add chain inet others forward { type filter hook forward priority 0 ; policy drop ; }`;

/** In addition to the WireGuard link. */
const KG_OBJECTS = `
  ip link add kube-bridge type bridge
  ip addr add 10.4.0.1/16 dev ${LINK} noprefixroute
  ip link set ${LINK} up
  ip route add 10.2.1.0/24 dev ${LINK} ${OWN}
  ip route add 10.2.2.0/24 via 192.0.2.9 dev t-clean-a ${OWN}
  ip route add unreachable 10.2.0.0/16 metric 4000000000 ${OWN}
  ip -6 route add fd00:2::/64 dev t-clean-a ${OWN}
  ip rule add to 10.2.3.0/24 lookup ${POLICY_TABLE} priority ${RULE_PRIORITY} ${OWN}
  nft add table inet ${NFT_TABLE}
  nft add chain inet ${NFT_TABLE} forward`;

function onHost(lines: string): void {
  for (const line of lines.split("\n")) if (line.trim() !== "") run(`ip netns exec ${HOST} ${line.trim()}`);
}

/** Dumps everything that kg could change. Omits the kernel's own IPv6 routes, which appear asynchronously. */
function dumpHost(): string {
  const commands = [
    "ip -brief address",
    "ip -4 route show table all",
    `ip -6 route show table all ${OWN}`,
    "ip -6 route show table all protocol static",
    "ip -4 rule",
    "ip -6 rule",
    "nft -s list ruleset",
  ];
  return commands.map((line) => run(`ip netns exec ${HOST} ${line}`)).join("\n");
}
