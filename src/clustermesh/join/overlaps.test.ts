import assert from "node:assert/strict";
import { it } from "node:test";
import { prefix } from "../../mesh/fixtures.test-kit.ts";
import { describeOverlaps } from "./overlaps.ts";

/** Each cluster is its pod range, tunnel subnet and Service range. */
function message(clusters: Record<string, string>) {
  const named = Object.entries(clusters).map(([name, text]) => ({ name, allowedNetworks: text.split(" ") }));
  const known = named.map(({ name, allowedNetworks }) => {
    const [pods = [], tunnels = [], services = []] = allowedNetworks.map((text) => [prefix(text)]);
    return { name, pods, tunnels, services };
  });
  return describeOverlaps(named, known);
}

it("overlapping networks are named by their kind, with the advice that helps", () => {
  const east = "10.42.0.0/16 10.4.0.0/16 10.43.0.0/16";
  assert.equal(message({ east, west: "10.52.0.0/16 10.5.0.0/16 10.53.0.0/16" }), undefined);
  const same = message({ east, west: east }) ?? "";
  assert.match(
    same,
    /^the pod range of east \(10\.42\.0\.0\/16\) overlaps the pod range of west .*another pod range$/,
  );
  assert.doesNotMatch(same, /--services/);
  assert.match(
    message({ east, west: "10.52.0.0/16 10.4.0.0/24 10.43.0.0/16" }) ?? "",
    /^the tunnel subnet of east .*, and the Service range of east .*mesh\.subnet.*--services east=none --services west=none/,
  );
});
