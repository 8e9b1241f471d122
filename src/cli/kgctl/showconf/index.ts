import { defineAction } from "../../framework/command.ts";
import { UsageError } from "../../framework/errors.ts";

export const node = defineAction({
  usage: "[FLAGS]",
  flags: {},
  run: () => Promise.reject(new UsageError("showconf node is not implemented yet")),
});

export const peer = defineAction({
  usage: "[FLAGS]",
  flags: {},
  run: () => Promise.reject(new UsageError("showconf peer is not implemented yet")),
});
