import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { simulate } from "../../../status/doctor/evidence.test-kit.ts";
import { diagnose } from "../../../status/doctor/index.ts";
import { encodeLines } from "../../framework/lines.ts";
import { palette } from "../../output/terminal.ts";
import { reportText } from "./text.ts";

describe("reportText", () => {
  it("lets no agent write control characters to the terminal", () => {
    const live = () => ({ forwarding: { foreignDrops: ["\x1b[2Jchain"], error: "\x1b]0;title\x07" } });
    const text = encodeLines(
      reportText(diagnose(simulate({ size: 2, live })), palette({ isTerminal: () => false })),
    );
    assert.match(
      text,
      /^error forwarding-dropped: Nodes n1 and n2\n.*\\u001b\[2Jchain.*Not checked:\n {2}- forwarding on n1 and n2: \\u001b/s,
    );
    assert.doesNotMatch(text, /[^\P{Cc}\n]/u);
  });
});
