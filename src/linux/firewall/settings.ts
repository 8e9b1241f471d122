/**
 * A chain that no packet enters. Its comments record what the rules were made from, so that a reader can make them
 * again and compare the digests.
 */
import type { Firewall } from "../../mesh/index.ts";
import { describeLists, readLists } from "./access.ts";
import type { FixedChain, TableLinks } from "./chain.ts";

export const SETTINGS_CHAIN = "settings";

const ACCESS_PREFIX = "kilomesh: access ";

type Settings = Omit<Firewall, "sets" | "outdated" | "access">;

const flag = () => true;
const word = ([first]: string[]) => first;
const numbers = (words: string[]) => words.map(Number);

const PARSERS: Record<keyof Settings | `${keyof TableLinks}Link`, (words: string[]) => unknown> = {
  overlayPorts: numbers,
  controlPlanePorts: numbers,
  allowsNoNextHop: flag,
  guardsTunnel: flag,
  guardsVxlan: flag,
  hidesNodes: flag,
  seesHalves: flag,
  probesFromPort: ([port]) => Number(port),
  remoteInternalLink: word,
  remoteInternalLink6: word,
  lacksMssClamp: flag,
  lacksLinkKinds: flag,
  lacksTime: flag,
  meshLink: word,
  privateLink: word,
  tunnelLink: word,
};

export function settingsChain(firewall: Firewall, links: TableLinks): FixedChain {
  const values = { ...firewall, meshLink: links.mesh, privateLink: links.private, tunnelLink: links.tunnel };
  const rules = (Object.keys(PARSERS) as (keyof typeof PARSERS)[]).flatMap((name) => {
    const value = values[name];
    const words = value === true ? [] : [value].flat();
    return value === undefined ? [] : { text: "continue", comment: ["kilomesh:", name, ...words].join(" ") };
  });
  const lists = firewall.access ? ["lists", ...describeLists(firewall.access)] : [];
  return {
    name: SETTINGS_CHAIN,
    rules: [...rules, ...lists.map((line) => ({ text: "continue", comment: ACCESS_PREFIX + line }))],
  };
}

export function readSettings(comments: readonly string[]): {
  settings: Omit<Firewall, "sets">;
  links: TableLinks;
} {
  const entries = comments.flatMap((comment) => {
    const [, name = "", ...words] = comment.split(" ");
    return Object.hasOwn(PARSERS, name) ? [[name, PARSERS[name as keyof typeof PARSERS](words)]] : [];
  });
  const { meshLink, privateLink, tunnelLink, ...settings } = Object.fromEntries(entries);
  const lists = comments.flatMap((each) =>
    each.startsWith(ACCESS_PREFIX) ? each.slice(ACCESS_PREFIX.length) : [],
  );
  if (lists.length > 0) settings.access = readLists(lists);
  return { settings, links: { mesh: meshLink, private: privateLink, tunnel: tunnelLink } };
}
