import { readMeshReports } from "../../clustermesh/index.ts";
import { InputError } from "../../runtime/index.ts";
import { defineAction } from "../framework/command.ts";
import { EXIT } from "../framework/errors.ts";
import { optionalFlag } from "../framework/flag-types.ts";
import { isReady, meshStatusText } from "../output/clustermesh-status.ts";
import { paragraphs } from "../output/text.ts";
import { CONTEXT_FLAGS, withHub } from "./clients.ts";

export const status = defineAction({
  usage: "[--context HUB] [FLAGS]",
  description:
    "Contacts only the hub, which defaults to the current context. Exits with 1 if a mesh is not ready, or the Services that it shares are not.",
  flags: {
    ...CONTEXT_FLAGS,
    name: optionalFlag({ name: "name", value: "MESH", help: "Show only this ClusterMesh" }),
  },
  run: (values, io) =>
    withHub(values, async (hub) => {
      const all = await readMeshReports(hub);
      const selected = all.filter(({ mesh }) => [undefined, mesh.metadata.name].includes(values.name));
      if (selected.length === 0) {
        const names = all.map(({ mesh }) => mesh.metadata.name).join(", ");
        const detail =
          names === "" ? "; create one with `kgctl clustermesh join`" : ` ${values.name} (found ${names})`;
        throw new InputError(`cannot show the status: ${hub.name} has no ClusterMesh${detail}`);
      }
      const now = Math.floor(Date.now() / 1_000);
      io.print(paragraphs(selected.map((each) => meshStatusText(each, now))));
      return selected.every(({ mesh }) => isReady(mesh)) ? EXIT.ok : EXIT.failed;
    }),
});
