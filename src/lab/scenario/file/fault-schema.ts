import Type, { type Static } from "typebox";
import { FAULTS, type FaultSpec, faultSchemas } from "../../faults/index.ts";
import { FAULT_EXPECT } from "./expect-schema.ts";
import { closed, duration, pathPattern } from "./parts.ts";

const STEP = {
  for: Type.Optional(
    Type.Union(
      [duration("The fault's duration."), Type.Literal("forever", { description: "Never healed." })],
      {
        description: "How long the fault lasts before it is healed, or forever. Default: 2s",
      },
    ),
  ),
  settle: Type.Optional(
    duration(
      "How long the streams continue after the fault is healed, or after a one-shot fault. Default: 5s",
    ),
  ),
  streams: Type.Optional(
    Type.Array(pathPattern("A path pattern."), {
      description:
        "Paths to ping 100 times a second until the settle time ends; at most 12. Default: one between the first pods of each pair of sites, at most 6",
    }),
  ),
  expect: Type.Optional(FAULT_EXPECT),
};

const STEP_OBJECT = closed(STEP);

/** A fault from the catalogue, with its duration, measurements and limits. */
export type FaultStep = FaultSpec & Static<typeof STEP_OBJECT>;

interface KindSchema {
  readonly properties: Readonly<Record<string, object>> & {
    readonly fault: { readonly const: FaultSpec["fault"] };
  };
}

const { for: FOR, ...WATCHED } = STEP_OBJECT.properties;

/** One-shot faults do not accept `for`. */
const KINDS = (faultSchemas() as KindSchema[]).map((schema) => {
  const { lasts } = FAULTS[schema.properties.fault.const];
  return Type.Unsafe<FaultStep>({
    ...schema,
    properties: { ...schema.properties, ...(lasts && { for: FOR }), ...WATCHED },
  });
});

const FAULT_STEPS = Type.Unsafe<FaultStep[]>(
  Type.Array(Type.Union(KINDS), { description: "Faults to inject, one after another." }),
);
