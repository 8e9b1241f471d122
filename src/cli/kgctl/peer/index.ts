import { defineAction } from "../../framework/command.ts";
import { UsageError } from "../../framework/errors.ts";

export const add = defineAction({
  usage: "[FLAGS]",
  flags: {},
  run: () => Promise.reject(new UsageError("peer add is not implemented yet")),
});

export const list = defineAction({
  usage: "[FLAGS]",
  flags: {},
  run: () => Promise.reject(new UsageError("peer list is not implemented yet")),
});

export const remove = defineAction({
  usage: "[FLAGS]",
  flags: {},
  run: () => Promise.reject(new UsageError("peer remove is not implemented yet")),
});
