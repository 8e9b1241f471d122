/** The status of a whole cluster, from its objects and the replies of its agents. Pure. */
export * from "./agent-reply.ts";
export * from "./builder.ts";
export * from "./model.ts";
