/** Generates the page of annotations. */
import { CLUSTERMESH_ANNOTATIONS } from "../../../../src/clustermesh/api/names.ts";
import { ANNOTATION_MEANINGS, OWN_ANNOTATIONS } from "../../../../src/mesh/index.ts";
import { code, page, table } from "./markdown.ts";

const HEAD = ["Annotation", "Example", "Meaning"];

export function annotationsPage(): string {
  const isOwn = ({ annotation }: { readonly annotation: string }) => OWN_ANNOTATIONS.includes(annotation);
  return page(
    "Annotations",
    "src/mesh and src/clustermesh/api",
    "See [Annotations](../network/annotations.md) for how to use them. An invalid annotation is ignored and reported as [`annotation-invalid`](problems.md).",
    "## Node annotations that you set",
    annotationTable(ANNOTATION_MEANINGS.filter((one) => !isOwn(one))),
    "## Node annotations that the agent sets",
    "Each agent annotates only its own Node. `kg clean-up` removes these annotations.",
    annotationTable(ANNOTATION_MEANINGS.filter(isOwn)),
    "## Joined clusters",
    table(
      ["Annotation", "Object", "Set by", "Example", "Meaning"],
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
