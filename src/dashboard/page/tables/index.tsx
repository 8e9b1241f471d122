/** The table view. */
import type { ComponentChildren } from "preact";
import { useMemo } from "preact/hooks";
import type { Tunnel } from "../../../status/cluster/index.ts";
import type { Answer } from "../client.ts";
import { numberText } from "../format.ts";
import { usePage } from "../hooks.ts";
import { type MeshIndex, tunnelSelection } from "../mesh-index.ts";
import { filterRows, TERMS, type Terms } from "../search.ts";
import { selectionKey } from "../selection.ts";
import { TABLES, type TableName } from "../view-state.ts";
import { AnswerNotice, Notice, ReadingNotice } from "../widgets.tsx";
import {
  locationColumns,
  MEMBER_COLUMNS,
  nodeColumns,
  peerColumns,
  SERVICE_COLUMNS,
  tunnelColumns,
} from "./columns.tsx";
import { type Column, Table } from "./table.tsx";

interface Props {
  readonly table: TableName;
  readonly index: MeshIndex | undefined;
  /** The tunnels of the selection, if the status lists none. */
  readonly tunnels: Answer<readonly Tunnel[]> | undefined;
}

const titleOf = (table: TableName) => table.charAt(0).toUpperCase() + table.slice(1);

export function Tables({ table, index, tunnels }: Props) {
  const { state, stream, navigate } = usePage();
  const { status, services, members } = stream.sections;
  const tunnelRows = index?.status.tunnels ?? tunnels?.value;
  const { search } = state;
  const tables = useMemo(() => {
    function build<T>(
      all: readonly T[] | undefined,
      columns: readonly Column<T>[],
      termsOf: (row: T) => Terms,
      keyOf: (row: T) => string,
    ) {
      if (all === undefined) return undefined;
      const rows = filterRows(all, termsOf, search);
      const render = (title: string): ComponentChildren => (
        <Table key={title} title={title} rows={rows} columns={columns} keyOf={keyOf} />
      );
      return { count: rows.length, render };
    }
    const nameOf = ({ name }: { name: string }) => name;
    return {
      locations: index && build(index.status.locations, locationColumns(index), TERMS.location, nameOf),
      nodes: index && build(index.status.nodes, nodeColumns(), TERMS.node, nameOf),
      peers: index && build(index.status.peers, peerColumns(), TERMS.peer, nameOf),
      tunnels:
        index &&
        build(tunnelRows, tunnelColumns(), TERMS.tunnel, (row) => selectionKey(tunnelSelection(row))),
      services: build(services?.value, SERVICE_COLUMNS, TERMS.service, ({ dnsName }) => dnsName),
      members: build(members?.value, MEMBER_COLUMNS, TERMS.member, ({ name, id }) => `${name} ${id}`),
    };
  }, [index, tunnelRows, services, members, search]);
  const reading = table === "services" ? services : table === "members" ? members : status;
  const subject =
    table === "services" ? "the Services" : table === "members" ? "the meshmesh members" : "the mesh";
  // The header reports an error in the status.
  const hasNotice = reading !== undefined && !(reading === status && index !== undefined);
  return (
    <div class="tables" data-stale={reading?.error === undefined ? undefined : ""}>
      <nav class="tabs" aria-label="Tables">
        {TABLES.map((name) => (
          <button
            type="button"
            aria-pressed={name === table}
            onClick={() => navigate({ view: "table", table: name })}
          >
            {titleOf(name)} {tables[name] && <span class="count">{numberText(tables[name].count)}</span>}
          </button>
        ))}
      </nav>
      {hasNotice && <ReadingNotice reading={reading} of={subject} />}
      {table === "tunnels" && index && !index.status.tunnels && (
        <Notice tone="neutral">
          The mesh has too many tunnels to list.{" "}
          {tunnels ? "These are the selection's." : "Select a node or Peer to list its own."}
        </Notice>
      )}
      {table === "tunnels" && tunnels && <AnswerNotice answer={tunnels} pending="Reading the tunnels…" />}
      {tables[table]?.render(titleOf(table))}
    </div>
  );
}
