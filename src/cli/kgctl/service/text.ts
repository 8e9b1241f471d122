/** The text output of `kgctl service`. */

import type { ServiceListing, ServiceSummary } from "../../../inspection/services/index.ts";
import type { Io } from "../../framework/io.ts";
import type { Palette } from "../../output/terminal.ts";
import { paragraphs, table } from "../../output/text.ts";

const MAX_LISTED = 4;

/** A row for each Service, followed by their problems. */
export function serviceTable(
  services: readonly ServiceSummary[],
  { red, yellow }: Palette,
  withNamespace = false,
): string[] {
  const header = ["NAMESPACE", "NAME", "EXPORTED", "TYPE", "IPS", "PORTS", "READY ENDPOINTS", "STATE"];
  const rows = services.map(({ namespace, name, exported, type, ips, ports, clusters, state, problems }) => {
    const cells = [
      namespace,
      name,
      exported === null ? "?" : exported ? "yes" : "no",
      type ?? "-",
      cell(ips),
      cell(ports.map(({ port, protocol }) => `${port}/${protocol}`)),
      cell(clusters.map(({ name, readyEndpoints }) => `${name}=${readyEndpoints ?? "?"}`)),
    ];
    const colour = ["Invalid", "Failed", "NoEndpoints"].includes(state) ? red : yellow;
    return [...cells, problems.length === 0 ? state : colour(state)];
  });
  const notes = services.flatMap(({ namespace, name, problems }) =>
    problems.map(({ reason, message }) => `${namespace}/${name}: ${reason}: ${message}`),
  );
  const lines = table([header, ...rows].map((row) => row.slice(withNamespace ? 0 : 1)));
  return paragraphs([lines, notes]);
}

function cell(values: readonly string[]): string {
  const more = values.length - MAX_LISTED;
  return `${values.slice(0, MAX_LISTED).join(",") || "-"}${more > 0 ? ` +${more} more` : ""}`;
}

export function warnOfDenials(io: Io, { denials }: ServiceListing): void {
  for (const { message } of denials) io.printError(`kgctl: warning: ${message}`);
}

export const CONTROLLER_HINT =
  "Run `kgctl clustermesh status` on the hub, and check that the controller is running and that this cluster was joined with --services.";
