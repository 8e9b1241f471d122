import { defineAction } from "../../framework/command.ts";
import { UsageError } from "../../framework/errors.ts";

export const doctor = defineAction({
  usage: "[FLAGS]",
  flags: {},
  run: () => Promise.reject(new UsageError("doctor is not implemented yet")),
});
