import { stripVTControlCharacters } from "node:util";
import jsQR from "jsqr";

const PIXELS_PER_MODULE = 4;

/** Draws terminal output as a dark terminal would, and decodes the picture. */
export function scanQrCode(output: string): string | undefined {
  const lines = stripVTControlCharacters(output)
    .split(/\r?\n/)
    .filter((line) => line.includes("█"));
  const width = (lines[0]?.length ?? 0) * PIXELS_PER_MODULE;
  const height = lines.length * 2 * PIXELS_PER_MODULE;
  const pixels = new Uint8ClampedArray(width * height * 4);
  for (let y = 0; y < height; y += 1) {
    const row = Math.floor(y / PIXELS_PER_MODULE);
    const lit = row % 2 === 0 ? "█▀" : "█▄";
    for (let x = 0; x < width; x += 1) {
      const character = lines[row >> 1]?.[Math.floor(x / PIXELS_PER_MODULE)] ?? " ";
      const offset = (y * width + x) * 4;
      pixels.fill(lit.includes(character) ? 255 : 0, offset, offset + 3).fill(255, offset + 3, offset + 4);
    }
  }
  return jsQR.default(pixels, width, height, { inversionAttempts: "dontInvert" })?.data;
}
