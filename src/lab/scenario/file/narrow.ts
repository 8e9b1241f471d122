/** The JSON schema keywords that this module inspects. */
interface JsonSchema {
  readonly type?: string | undefined;
  readonly anyOf?: readonly JsonSchema[] | undefined;
  readonly const?: unknown;
  readonly enum?: readonly unknown[] | undefined;
  readonly required?: readonly string[] | undefined;
  readonly properties?: Readonly<Record<string, JsonSchema>> | undefined;
  readonly additionalProperties?: boolean | JsonSchema | undefined;
  readonly items?: JsonSchema | undefined;
  readonly prefixItems?: readonly JsonSchema[] | undefined;
  readonly [keyword: string]: unknown;
}

/**
 * Replaces each discriminated union (on `kind` or `fault`) with the branch that the value selects, so that
 * errors describe that branch and not all of them.
 */
function narrow(schema: JsonSchema, value: unknown): JsonSchema {
  if (Array.isArray(value)) return narrowList(schema, value);
  if (typeof value !== "object" || value === null) return schema;
  const key = schema.anyOf === undefined ? undefined : tellingKey(schema.anyOf);
  if (key !== undefined) return choose(schema.anyOf ?? [], key, value as Readonly<Record<string, unknown>>);
  return narrowObject(schema, value as Readonly<Record<string, unknown>>);
}

function narrowList(schema: JsonSchema, value: readonly unknown[]): JsonSchema {
  const { items } = schema;
  if (items === undefined) return schema;
  return { ...schema, prefixItems: value.map((element) => narrow(items, element)) };
}

function narrowObject(schema: JsonSchema, value: Readonly<Record<string, unknown>>): JsonSchema {
  const properties = Object.entries(schema.properties ?? {}).map(([key, of]) => [
    key,
    narrow(of, value[key]),
  ]);
  return { ...schema, properties: Object.fromEntries(properties) };
}

function choose(
  branches: readonly JsonSchema[],
  key: string,
  value: Readonly<Record<string, unknown>>,
): JsonSchema {
  const wanted = value[key];
  const chosen = branches.find((branch) =>
    wanted === undefined ? !branch.required?.includes(key) : branch.properties?.[key]?.const === wanted,
  );
  if (chosen !== undefined) return narrowObject(chosen, value);
  const words = branches.map((branch) => branch.properties?.[key]?.const);
  return { type: "object", required: [key], properties: { [key]: { enum: words } } };
}

/** Finds the key that has a different constant in every branch. */
function tellingKey(branches: readonly JsonSchema[]): string | undefined {
  const [first] = branches;
  return Object.keys(first?.properties ?? {}).find((key) => {
    const words = branches.map((branch) => branch.properties?.[key]?.const);
    return words.every((word) => typeof word === "string") && new Set(words).size === branches.length;
  });
}
