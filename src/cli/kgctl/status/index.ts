import { defineAction } from "../../framework/command.ts";
import { UsageError } from "../../framework/errors.ts";

export const status = defineAction({
  usage: "[FLAGS]",
  flags: {},
  run: () => Promise.reject(new UsageError("status is not implemented yet")),
});
