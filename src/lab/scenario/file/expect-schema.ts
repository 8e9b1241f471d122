/** What a scenario expects, as it stands in a file. */
import Type, { type Static } from "typebox";
import { closed, duration, pathPattern, words } from "./parts.ts";

/** What one fault may cost, on each of its streams. */
export const FAULT_EXPECT = closed(
  {
    maxLost: Type.Optional(
      Type.Integer({ minimum: 0, description: "Most pings (100 a second) that a stream may lose." }),
    ),
    minLost: Type.Optional(
      Type.Integer({
        minimum: 1,
        description: "Least pings that a stream has to lose: the fault is one that must be felt.",
      }),
    ),
    maxOutage: Type.Optional(
      duration("Longest silence around lost pings; a ping that is answered late, within 3 s, is not lost."),
    ),
    recovered: Type.Optional(
      Type.Boolean({ description: "Whether the stream has to be answered again at its end. Default: true" }),
    ),
  },
  { description: "What the fault may cost, on each of its streams." },
);

const PATHS = {
  reachable: Type.Optional(
    Type.Array(pathPattern("Paths that must be ok."), {
      description: 'Paths that must be ok, but for those of unreachable. Default: ["* -> *"]',
    }),
  ),
  unreachable: Type.Optional(
    Type.Array(pathPattern("Paths that must not be ok."), {
      description: "Paths that must not be ok. Default: none",
    }),
  ),
};

const HOST_EXPECT = closed({
  wireguardPeers: Type.Optional(
    Type.Integer({ minimum: 0, description: "Number of WireGuard peers of the host." }),
  ),
});

export const EXPECT = closed(
  {
    ...PATHS,
    after: Type.Optional(
      closed(PATHS, { description: "Other expectations for the look after the faults. Default: the same" }),
    ),
    eachFault: Type.Optional(FAULT_EXPECT),
    inClear: Type.Optional(
      words(
        ["never", "ignored"],
        "never: no packet of the mesh leaves a place outside of WireGuard, from the first moment to the last. Default: never",
      ),
    ),
    still: Type.Optional(
      Type.Boolean({
        description: "Whether hosts have to come to rest, also after each fault. Default: true",
      }),
    ),
    hosts: Type.Optional(
      Type.Record(Type.String(), HOST_EXPECT, { description: "What single hosts have at the end, by name." }),
    ),
    problems: Type.Optional(
      Type.Array(Type.String(), {
        description:
          "Parts of what kg plan has to name as left out or wrong; everything that it names has to be among them. [] is none at all. Default: anything goes",
      }),
    ),
  },
  { description: "What has to hold, for exit code 0." },
);

export type Expect = Static<typeof EXPECT>;
export type FaultExpect = Static<typeof FAULT_EXPECT>;
