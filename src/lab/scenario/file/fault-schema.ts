/** The faults of a scenario, as they stand in a file: each kind of the catalogue with its parameters, and how it is watched. */
import Type, { type Static } from "typebox";
import { FAULTS, type FaultSpec, faultSchemas } from "../../faults/index.ts";
import { FAULT_EXPECT } from "./expect-schema.ts";
import { closed, duration, pathPattern } from "./parts.ts";

const STEP = {
  for: Type.Optional(
    Type.Union([duration("How long it lasts."), Type.Literal("forever", { description: "Never healed." })], {
      description: "How long a fault lasts that has to be healed; forever: it is not healed. Default: 2s",
    }),
  ),
  settle: Type.Optional(
    duration("How long streams go on after it is healed (or, if it is an instant, done). Default: 5s"),
  ),
  streams: Type.Optional(
    Type.Array(pathPattern("Which paths have a stream."), {
      description:
        "Paths with a stream of 100 pings a second while the fault lasts and settles. A stream costs a process, 12 are the most. Default: one between the first pods of every two places, 6 at the most",
    }),
  ),
  expect: Type.Optional(FAULT_EXPECT),
};

const STEP_OBJECT = closed(STEP);

/** A fault of the catalogue, and how it is watched. */
export type FaultStep = FaultSpec & Static<typeof STEP_OBJECT>;

interface KindSchema {
  readonly properties: Readonly<Record<string, object>> & {
    readonly fault: { readonly const: FaultSpec["fault"] };
  };
}

const { for: FOR, ...WATCHED } = STEP_OBJECT.properties;

/** An instant has no duration. */
const KINDS = (faultSchemas() as KindSchema[]).map((schema) => {
  const { lasts } = FAULTS[schema.properties.fault.const];
  return Type.Unsafe<FaultStep>({
    ...schema,
    properties: { ...schema.properties, ...(lasts && { for: FOR }), ...WATCHED },
  });
});

export const FAULT_STEPS = Type.Unsafe<FaultStep[]>(
  Type.Array(Type.Union(KINDS), { description: "What goes wrong, one after the other." }),
);
