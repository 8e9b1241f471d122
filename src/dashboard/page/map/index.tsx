/** The map of the mesh. */
import type { Trace } from "../../../mesh/trace/index.ts";
import type { ClusterStatus, Tunnel } from "../../../status/cluster/index.ts";
import type { End, FailureForecast } from "../../api/index.ts";
import type { Selection } from "../selection.ts";

export interface MeshMapProps {
  /** The name of this cluster. */
  readonly cluster: string;
  readonly status: ClusterStatus;
  /** The result of the `tunnels` query for the selection, if the status lists no tunnels. */
  readonly tunnels?: readonly Tunnel[] | undefined;
  readonly selection?: Selection | undefined;
  readonly pathEnds?: readonly [End, End] | undefined;
  readonly trace?: Trace | undefined;
  readonly forecast?: FailureForecast | undefined;
  /** What the search found. Undefined without a search. */
  readonly matches?: readonly Selection[] | undefined;
  /** The colours are read from the stylesheet again when this changes. */
  readonly theme: "light" | "dark";
  /** Whether the whole status is out of date. */
  readonly isStale: boolean;
  /** Undefined clears the selection. `isSecondEnd` is set if Shift was held on a node or Peer. */
  readonly onSelect: (selection: Selection | undefined, isSecondEnd: boolean) => void;
}

/** Fills its parent, which must have a height. */
export function MeshMap(_props: MeshMapProps) {
  return <div class="mesh-map" />;
}
