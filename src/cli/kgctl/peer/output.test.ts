import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { key, node } from "../../../mesh/fixtures.test-kit.ts";
import { config } from "../../../vpn/peers/client-config.test-kit.ts";
import { encodeLines } from "../../framework/lines.ts";
import { qrCode } from "./output.ts";
import { scanQrCode } from "./qr.test-kit.ts";

describe("qrCode", () => {
  const screen = { colour: true, columns: undefined };
  const mesh = (size: number, locations: number) =>
    Array.from({ length: size }, (_, i) => {
      const location = Math.floor((i * locations) / size);
      const addresses = { endpoint: `198.51.100.${i + 1}:51820`, internalIP: `10.0.0.${i + 1}/24` };
      return node({
        name: `n${i}`,
        location: `l${location}`,
        podCIDR: `10.244.${i}.0/24`,
        key: key(i + 1),
        ...addresses,
      });
    }).filter(({ metadata }) => metadata.name !== "n79");

  it("can be scanned, with and without colour", async () => {
    const { text } = config({ compact: true, allTraffic: true });
    for (const colour of [true, false])
      assert.equal(scanQrCode(encodeLines(await qrCode(text, { ...screen, colour }))), text);
  });

  it("holds a large location only because prefixes are merged", async () => {
    const nodes = mesh(190, 2);
    await assert.rejects(qrCode(config({}, { nodes }).text, screen), /at most 2953 fit; use --file/);
    const { text } = config({ compact: true }, { nodes });
    assert.equal(scanQrCode(encodeLines(await qrCode(text, screen))), text);
  });

  it("holds as many bytes as it claims", async () => {
    assert.ok((await qrCode("a".repeat(2953), screen)).length > 0);
  });

  it("refuses a terminal in which the lines would wrap", async () => {
    await assert.rejects(
      qrCode(config().text, { ...screen, columns: 60 }),
      /needs \d+ columns, and the terminal has 60/,
    );
  });
});
