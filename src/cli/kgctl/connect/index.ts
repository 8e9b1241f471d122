import { defineAction } from "../../framework/command.ts";
import { UsageError } from "../../framework/errors.ts";

export const connect = defineAction({
  usage: "[FLAGS]",
  flags: {},
  run: () => Promise.reject(new UsageError("connect is not implemented yet")),
});
