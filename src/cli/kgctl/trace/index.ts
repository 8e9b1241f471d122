import { defineAction } from "../../framework/command.ts";
import { UsageError } from "../../framework/errors.ts";

export const trace = defineAction({
  usage: "[FLAGS]",
  flags: {},
  run: () => Promise.reject(new UsageError("trace is not implemented yet")),
});
