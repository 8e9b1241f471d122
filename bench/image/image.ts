import { execFileSync } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { gzipSync } from "node:zlib";
import { type Benchmark, quantity } from "../harness.ts";

export const image: Benchmark = {
  name: "image",
  title: "Container image",
  method: "The image for this machine's architecture, as `scripts/image/build.sh` builds it.",
  async run() {
    const folder = mkdtempSync(join(tmpdir(), "kilomesh-image-"));
    try {
      const file = join(folder, "image.tar");
      execFileSync("scripts/image/build.sh", ["kilomesh:measured", file, join(folder, "root")]);
      const archive = readFileSync(file);
      const sizes = [archive, gzipSync(archive)].map(({ length }) => quantity(length / 1e6, "MB"));
      return { figures: [], table: [["Uncompressed", "With gzip"], sizes] };
    } finally {
      rmSync(folder, { recursive: true });
    }
  },
};
