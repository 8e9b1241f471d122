import type { HostChanges } from "../mesh/index.ts";

/** What a reconcile changed on the host. Counts of zero are omitted. */
export interface ChangeSummary {
  readonly link?: "made";
  readonly up?: boolean;
  readonly peersAdded?: number;
  readonly peersChanged?: number;
  readonly peersRemoved?: number;
  readonly routesSet?: number;
  readonly routesRemoved?: number;
  readonly rulesAdded?: number;
  readonly rulesRemoved?: number;
  /** Elements of nftables sets. */
  readonly elementsAdded?: number;
  readonly elementsRemoved?: number;
  readonly firewall?: "written";
  readonly cni?: "written";
}

export function summarizeChanges(changes: HostChanges): ChangeSummary {
  const peers = changes.device?.peers ?? [];
  const sets = changes.firewall?.kind === "elements" ? changes.firewall.sets : [];
  const fields: { [Field in keyof ChangeSummary]-?: ChangeSummary[Field] | 0 } = {
    link: changes.mesh?.create ? "made" : 0,
    up: changes.mesh?.up ?? 0,
    peersAdded: peers.filter(({ kind }) => kind === "add").length,
    peersChanged: peers.filter(({ kind }) => kind === "update").length,
    peersRemoved: peers.filter(({ kind }) => kind === "remove").length,
    routesSet: changes.setRoutes.length,
    routesRemoved: changes.removeRoutes.length,
    rulesAdded: changes.addRules.length,
    rulesRemoved: changes.removeRules.length,
    elementsAdded: sets.reduce((sum, { add }) => sum + add.length, 0),
    elementsRemoved: sets.reduce((sum, { remove }) => sum + remove.length, 0),
    firewall: changes.firewall?.kind === "replace" ? "written" : 0,
    cni: changes.cni === undefined ? 0 : "written",
  };
  return Object.fromEntries(Object.entries(fields).filter(([, value]) => value !== 0));
}
