/** `kg clean-up` after Kilo, and before Kilo, while the API server is unreachable. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, describe, test } from "node:test";
import { KINDS } from "./kinds.ts";
import { runKg } from "./program.ts";
import { assertSandbox, run } from "./sandbox.ts";

const HOST = "t-kilo";
const LINK = "kkilo";
const ON_HOST = ["netns", "exec", HOST];

const exempt = (to: string, what: string) =>
  `iptables -t nat -A KILO-NAT -d ${to} -m comment --comment "Kilo: do not NAT packets destined for ${what}" -j RETURN`;

/** A follower's state. The last route is an administrator's, to the Service CIDR. */
const KILO_FOLLOWER = `
iptables -t nat -N KILO-NAT
${exempt("10.2.3.0/24", "known IPs")}
${exempt("10.96.0.0/12", "service CIDRs")}
for to in 10.4.0.1 10.2.3.0/24 10.96.0.0/12; do ip route add $to via 10.0.0.2 dev eth0 onlink proto static; done
`;

describe("kg clean-up and Kilo", () => {
  const [kind] = KINDS;
  const folder = mkdtempSync(join(tmpdir(), "kilomesh-clean-"));
  const onHost = (script: string) =>
    execFileSync("ip", [...ON_HOST, "sh", "-ec", script], { encoding: "utf8" });
  const cleanUp = (...more: string[]) => {
    const flags = [`--interface=${LINK}`, `--wireguard=${kind}`, `--state-folder=${folder}`, "--cni=false"];
    return runKg(["clean-up", "--master=http://127.0.0.1:1", ...flags, ...more], {
      prefix: ["ip", ...ON_HOST],
    });
  };

  before(() => {
    assertSandbox();
    run(`ip netns add ${HOST}`);
    onHost("ip link set lo up; ip link add eth0 up type veth; ip address add 10.0.0.1/24 dev eth0");
  });

  after(() => {
    // wireguard-go exits when its socket is removed.
    rmSync(`/run/wireguard/${LINK}.sock`, { force: true });
    run(`ip netns delete ${HOST}`);
    rmSync(folder, { recursive: true });
  });

  test("removes Kilo's routes and chain, and names the route that it cannot attribute", async () => {
    onHost(KILO_FOLLOWER);
    const { stdout } = await cleanUp();
    assert.match(stdout, /^removed route 10\.2\.3\.0\/24 /m);
    assert.match(stdout, /^kept route 10\.96\.0\.0\/12 .* resembles Kilo's/m);
    assert.doesNotMatch(stdout, /^clean/m);
    assert.equal(onHost("ip route show proto static | cut -d' ' -f1"), "10.96.0.0/12\n");
    assert.doesNotMatch(onHost("iptables-save"), /KILO/);
  });

  test("--for-kilo removes our routes, keeps the device and needs no API server", async () => {
    onHost(kind === "kernel" ? `ip link add ${LINK} type wireguard` : `wireguard-go ${LINK} >/dev/null 2>&1`);
    onHost(`wg genkey | wg set ${LINK} private-key /proc/self/fd/0; ip address add 10.4.0.1/16 dev ${LINK}
      ip link set ${LINK} up; ip route add 10.2.3.0/24 dev ${LINK} proto 171`);
    const device = () => onHost(`wg show ${LINK} public-key; ip -4 -br address show ${LINK}`);
    const before = device();
    assert.match((await cleanUp("--for-kilo")).stdout, /^ready for Kilo's agent$/m);
    assert.equal(onHost("ip route show proto 171"), "");
    assert.equal(device(), before);
  });
});
