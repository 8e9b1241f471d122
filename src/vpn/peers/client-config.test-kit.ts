import assert from "node:assert/strict";
import { type InputSketch, key, laptopPeer, planInput } from "../../mesh/fixtures.test-kit.ts";
import { planPeer } from "../../mesh/index.ts";
import { SecretKey } from "../../wireguard/index.ts";
import { type ClientOptions, clientConfig } from "./client-config.ts";

export const PRIVATE_KEY = key(200);

export function config(options: Partial<ClientOptions> = {}, sketch: InputSketch = {}) {
  const plan = planPeer(
    planInput("", { peers: [laptopPeer({ persistentKeepalive: 25 })], ...sketch }),
    "lap",
  );
  return clientConfig(plan ?? assert.fail(), {
    privateKey: SecretKey.parse(PRIVATE_KEY),
    mtu: 1420,
    ...options,
  });
}
