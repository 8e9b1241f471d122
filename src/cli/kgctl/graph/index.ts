import { defineAction } from "../../framework/command.ts";
import { UsageError } from "../../framework/errors.ts";

export const graph = defineAction({
  usage: "[FLAGS]",
  flags: {},
  run: () => Promise.reject(new UsageError("graph is not implemented yet")),
});
