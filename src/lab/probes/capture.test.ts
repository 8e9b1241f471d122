import assert from "node:assert/strict";
import { describe, test } from "node:test";
import { leakFilter } from "./capture.ts";
import { readPing } from "./prober/index.ts";

describe("parsing the output of ping", () => {
  const cases: Record<string, [string, object]> = {
    "a reply": ["64 bytes from 10.0.0.1: icmp_seq=1 ttl=64 time=0.345 ms\n", { rtt: 0.345, lost: 0 }],
    "a reply to the third attempt": [
      "64 bytes from 10.0.0.1: icmp_seq=3 ttl=64 time=0.3 ms\n\n3 packets transmitted, 1 received, 66.6667% packet loss\n",
      { rtt: 0.3, lost: 2 },
    ],
    "no answer": [
      "PING 10.0.0.1\n\n1 packets transmitted, 0 received, 100% packet loss\n",
      { lost: 1, reason: "no answer" },
    ],
    "a packet that exceeds the local MTU": [
      "ping: local error: message too long, mtu=1420\n",
      { lost: 0, reason: "local error: message too long, mtu=1420" },
    ],
    "an ICMP error from a router": [
      "From 10.0.0.254 icmp_seq=1 Destination Host Unreachable\n",
      { lost: 0, reason: "Destination Host Unreachable" },
    ],
    "no route": [
      "ping: connect: Network is unreachable\n",
      { lost: 0, reason: "connect: Network is unreachable" },
    ],
  };
  for (const [name, [output, expected]] of Object.entries(cases)) {
    test(name, () => assert.deepEqual(readPing(output), expected));
  }
});

test("the leak filter matches private and mesh addresses, and allows the expected protocols", () => {
  const filter = leakFilter(["10.244.0.0/16"], [6443]);
  assert.match(filter, /net 192\.168\.0\.0\/16/);
  assert.match(filter, /net 10\.244\.0\.0\/16/);
  assert.match(filter, /not \(icmp or icmp6 or \(.*\) or udp or tcp port 6443 or \(.*\)\)/);
  assert.match(leakFilter([], []), /or udp or \(.*\)\)\)$/);
});

test("the leak filter allows later IPv4 fragments, which have no ports", () => {
  assert.match(leakFilter([], [6443]), /or tcp port 6443 or \(ip and ip\[6:2\] & 0x1fff != 0\)\)\)$/);
});

test("the leak filter covers IPv6", () => {
  const filter = leakFilter(["fd00:10::/64", "2001:db8:244::/48"], [6443]);
  assert.match(filter, /^\(ip or ip6\) and/);
  assert.match(filter, /net fc00::\/7 or net fd00:10::\/64 or net 2001:db8:244::\/48/);
});
