/** Includes the endpoint resolution and parsing cases of kilo-clustermesh-operator. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { Family } from "../../../ip/index.ts";
import { formatEndpoint } from "../../../wireguard/index.ts";
import { type NodeOptions, node } from "../plan.test-kit.ts";
import { endpointsOf, parseEndpointAnnotation, selectEndpoint } from "./endpoint.ts";

function selected(
  options: Omit<NodeOptions, "name">,
  port = 51820,
  families: readonly Family[] = [4, 6],
): string | undefined {
  const endpoints = endpointsOf(node({ name: "n", ...options }), port);
  if (typeof endpoints === "string") return `invalid: ${endpoints}`;
  const { endpoint } = selectEndpoint(endpoints, families);
  return endpoint && formatEndpoint(endpoint);
}

describe("endpoint selection", () => {
  const force = { "force-endpoint": "198.51.100.1:51820" };
  const cases: readonly (readonly [
    name: string,
    options: Omit<NodeOptions, "name">,
    expected: string | undefined,
  ])[] = [
    ["skips an ExternalIP in the pod CIDR", { external: ["10.244.1.1", "203.0.113.9"] }, "203.0.113.9:51820"],
    [
      "prefers clustermesh-endpoint to force-endpoint",
      { annotations: { ...force, "clustermesh-endpoint": "203.0.113.1:51820" } },
      "203.0.113.1:51820",
    ],
    ["uses force-endpoint", { annotations: force }, "198.51.100.1:51820"],
    ["uses an ExternalIP", { external: ["203.0.113.5"] }, "203.0.113.5:51820"],
    [
      "prefers an IPv4 ExternalIP, regardless of order",
      { external: ["2001:db8::1", "203.0.113.5"] },
      "203.0.113.5:51820",
    ],
    ["uses an IPv6 ExternalIP if it is the only one", { external: ["2001:db8::1"] }, "[2001:db8::1]:51820"],
    ["finds none for a node without addresses", {}, undefined],
    ["does not use an InternalIP", { internal: ["10.0.0.1"] }, undefined],
    [
      "does not fall through from a malformed clustermesh-endpoint",
      { annotations: { ...force, "clustermesh-endpoint": "not-a-valid-endpoint" } },
      'invalid: kilo.squat.ai/clustermesh-endpoint "not-a-valid-endpoint"',
    ],
    [
      "reports a malformed force-endpoint",
      { annotations: { "force-endpoint": "no-port-here" } },
      'invalid: kilo.squat.ai/force-endpoint "no-port-here"',
    ],
    [
      "ignores a malformed force-endpoint if clustermesh-endpoint is valid",
      { annotations: { "force-endpoint": "x", "clustermesh-endpoint": "203.0.113.1:1" } },
      "203.0.113.1:1",
    ],
    [
      "finds none if force-endpoint is a dash",
      { annotations: { "force-endpoint": "-" }, external: ["203.0.113.5"] },
      undefined,
    ],
    ["ignores a loopback ExternalIP", { external: ["127.0.0.1"] }, undefined],
  ];
  for (const [name, options, expected] of cases) it(name, () => assert.equal(selected(options), expected));

  it("falls back to the endpoint that the agent announces, if it is public", () => {
    const announced = (options: Omit<NodeOptions, "name">) => {
      const endpoints = endpointsOf(node({ name: "n", ...options }), 51820);
      return typeof endpoints === "string" || endpoints.announced === undefined
        ? undefined
        : formatEndpoint(endpoints.announced);
    };
    const found = { annotations: { endpoint: "203.0.113.9:51821" } };
    assert.equal(announced(found), "203.0.113.9:51821");
    assert.equal(announced({ annotations: { endpoint: "[2001:db8::9]:51820" } }), "[2001:db8::9]:51820");
    assert.equal(announced({ ...found, external: ["203.0.113.5"] }), undefined);
    assert.equal(announced({ annotations: { ...found.annotations, "force-endpoint": "-" } }), undefined);
    for (const endpoint of ["192.168.1.1:51820", "100.64.0.1:51820", "home.example.org:51820", "x", ""]) {
      assert.equal(announced({ annotations: { endpoint } }), undefined, endpoint);
    }
  });

  it("uses the entry's port for an ExternalIP", () =>
    assert.equal(selected({ external: ["203.0.113.5"] }, 12345), "203.0.113.5:12345"));

  it("follows the target's family preference, except for an explicit endpoint", () => {
    const both = { external: ["203.0.113.5", "2001:db8::1"] };
    assert.equal(selected(both, 51820, [6]), "[2001:db8::1]:51820");
    assert.equal(selected(both, 51820, [6, 4]), "[2001:db8::1]:51820");
    assert.equal(selected({ ...both, annotations: force }, 51820, [6]), "198.51.100.1:51820");
  });
});

describe("an endpoint annotation", () => {
  const cases: Readonly<Record<string, string | undefined>> = {
    "[2001:db8::1]:51820": "address [2001:db8::1]:51820",
    "203.0.113.1:51820": "address 203.0.113.1:51820",
    "node.example.com:51820": "name node.example.com:51820",
    "[node.example.com]:51820": "name node.example.com:51820",
    "Node.Example.com:51820": "name node.example.com:51820",
    "no-colon": undefined,
    "1.2.3.4:notaport": undefined,
    "1.2.3.4:0": undefined,
    "1.2.3.4:65536": undefined,
    "2001:db8::1:51820": undefined,
    ":51820": undefined,
    "[::1]:51820": undefined,
    "0.0.0.0:51820": undefined,
    "1.2.3:51820": undefined,
    "ünicode.example:51820": undefined,
    "a b:51820": undefined,
  };
  for (const [text, expected] of Object.entries(cases)) {
    it(`${text} ${expected === undefined ? "is invalid" : "is valid"}`, () => {
      const endpoint = parseEndpointAnnotation(text);
      assert.equal(endpoint && `${endpoint.kind} ${formatEndpoint(endpoint)}`, expected);
    });
  }

  it("is rejected if it is longer than any DNS name", () => {
    assert.equal(parseEndpointAnnotation(`${"a.".repeat(1_000_000)}a:1`), undefined);
  });
});
