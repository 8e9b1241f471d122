import Type, { type Static } from "typebox";
import { closed, duration, pathPattern, words } from "./parts.ts";

const FAULT_EXPECT = closed(
  {
    maxLost: Type.Optional(
      Type.Integer({
        minimum: 0,
        description: "Maximum number of pings that a stream may lose, at 100 a second.",
      }),
    ),
    minLost: Type.Optional(
      Type.Integer({
        minimum: 1,
        description:
          "Minimum number of pings that a stream must lose, to prove that the fault had an effect.",
      }),
    ),
    maxOutage: Type.Optional(
      duration("Maximum duration of an outage. A ping that is answered within 3 s does not count as lost."),
    ),
    recovered: Type.Optional(
      Type.Boolean({
        description: "Whether the stream must be receiving replies when it ends. Default: true",
      }),
    ),
  },
  { description: "Limits for each ping stream during a fault." },
);

const PATHS = {
  reachable: Type.Optional(
    Type.Array(pathPattern("A path pattern."), {
      description: 'Paths that must work, except those that match unreachable. Default: ["* -> *"]',
    }),
  ),
  unreachable: Type.Optional(
    Type.Array(pathPattern("A path pattern."), {
      description: "Paths that must not work. Default: none",
    }),
  ),
};

const HOST_EXPECT = closed({
  wireguardPeers: Type.Optional(
    Type.Integer({ minimum: 0, description: "Number of WireGuard peers of the host." }),
  ),
});

const EXPECT = closed(
  {
    ...PATHS,
    after: Type.Optional(
      closed(PATHS, { description: "Overrides for the path check after the faults. Default: no overrides" }),
    ),
    eachFault: Type.Optional(FAULT_EXPECT),
    inClear: Type.Optional(
      words(
        ["never", "ignored"],
        "never: no mesh packet may leave a site unencrypted at any time during the run. Default: never",
      ),
    ),
    still: Type.Optional(
      Type.Boolean({
        description:
          "Whether host configuration must stop changing, at the start and after each fault. Default: true",
      }),
    ),
    hosts: Type.Optional(
      Type.Record(Type.String(), HOST_EXPECT, {
        description: "The expected final state of individual hosts, by name.",
      }),
    ),
    problems: Type.Optional(
      Type.Array(Type.String(), {
        description:
          "Substrings of the problems that kg plan must report. Any other problem fails the scenario, so [] means no problems. Default: not checked",
      }),
    ),
  },
  { description: "The conditions for exit code 0." },
);

export type Expect = Static<typeof EXPECT>;
export type FaultExpect = Static<typeof FAULT_EXPECT>;
