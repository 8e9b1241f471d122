/** Page for annotations, from the lists beside the code that reads them. */
import { CLUSTERMESH_ANNOTATIONS } from "../../../../src/clustermesh/api/names.ts";
import { ANNOTATION_MEANINGS, OWN_ANNOTATIONS } from "../../../../src/mesh/index.ts";
import { code, page, table } from "./markdown.ts";

const HEAD = ["annotation", "for example", "meaning"];

export function annotationsPage(): string {
  const isOwn = ({ annotation }: { readonly annotation: string }) => OWN_ANNOTATIONS.includes(annotation);
  return page(
    "Annotations",
    "src/mesh/facts/annotation-meanings.ts and src/clustermesh/names.ts",
    "How to use them: [what a node says of itself](../annotations.md). One that cannot be read is not used, and named as [`annotation-invalid`](../problems.md#the-reasons).",
    "## Nodes: yours to write",
    annotationTable(ANNOTATION_MEANINGS.filter((one) => !isOwn(one))),
    "## Nodes: written by the agent",
    "Each agent writes its own Node's. `kg clean-up` removes them.",
    annotationTable(ANNOTATION_MEANINGS.filter(isOwn)),
    "## Joined clusters",
    table(
      ["annotation", "on", "written by", "for example", "meaning"],
      CLUSTERMESH_ANNOTATIONS.map(({ annotation, on, writer, example, meaning }) => [
        code(annotation),
        on,
        writer === "admin" ? "you" : `the ${writer}`,
        code(example),
        meaning,
      ]),
    ),
  );
}

function annotationTable(rows: typeof ANNOTATION_MEANINGS): string {
  return table(
    HEAD,
    rows.map(({ annotation, example, meaning }) => [code(annotation), code(example), meaning]),
  );
}
