/** Maps link roles to the names and indexes of this host's links. */
import { IPIP_LINK, type LinkRole, VXLAN_LINK } from "../../mesh/index.ts";
import type { LinkNames } from "../drivers.ts";
import type { NetlinkSocket } from "../netlink/index.ts";
import { findLink, type Link } from "./links.ts";

/** The `mesh` and `tunnel` names are fixed. The `private` name is known only after address discovery. */
export class LinkRoles implements LinkNames {
  readonly #names: Map<LinkRole, string>;

  constructor(names: { mesh: string; private?: string | undefined; tunnel?: string | undefined }) {
    this.#names = new Map([
      ["mesh", names.mesh],
      ["vxlan", VXLAN_LINK],
    ]);
    this.set("private", names.private);
    this.set("tunnel", names.tunnel ?? IPIP_LINK);
  }

  /** Assigns a role to a link, or unassigns it if `name` is undefined. */
  set(role: Exclude<LinkRole, "mesh">, name: string | undefined): void {
    if (name === undefined) this.#names.delete(role);
    else this.#names.set(role, name);
  }

  nameOf(role: LinkRole): string | undefined {
    return this.#names.get(role);
  }

  roleOf(name: string): LinkRole | undefined {
    for (const [role, known] of this.#names) if (known === name) return role;
    return undefined;
  }
}

const ROLES: readonly LinkRole[] = ["mesh", "private", "tunnel", "vxlan"];

/** The links that have a role. A recreated link gets a new index, so take a snapshot for each operation. */
export class LinksByRole {
  readonly #byRole = new Map<LinkRole, Link>();
  readonly #ipip: Link | undefined;

  private constructor(ipip: Link | undefined) {
    this.#ipip = ipip;
  }

  /** Throws NetlinkError. */
  static read(socket: NetlinkSocket, names: LinkNames): LinksByRole {
    const links = new LinksByRole(findLink(socket, IPIP_LINK));
    for (const role of ROLES) {
      const name = names.nameOf(role);
      const link = name === IPIP_LINK ? links.#ipip : findLink(socket, name ?? "");
      if (link !== undefined) links.#byRole.set(role, link);
    }
    return links;
  }

  /** Drops the link of a role from the snapshot, for example because it belongs to another program. */
  exclude(role: LinkRole): void {
    this.#byRole.delete(role);
  }

  [Symbol.iterator](): IterableIterator<Link> {
    return this.#byRole.values();
  }

  get(role: LinkRole): Link | undefined {
    return this.#byRole.get(role);
  }

  /**
   * The link that kg may change or remove. Beside flannel the `tunnel` role belongs to flannel's link, but an
   * earlier configuration may have left an IPIP link.
   */
  owned(role: "mesh" | "tunnel"): Link | undefined {
    return role === "tunnel" ? this.#ipip : this.get(role);
  }

  /** Returns the role of the link with this interface index. */
  roleAt(index: number | undefined): LinkRole | undefined {
    for (const [role, link] of this.#byRole) if (link.index === index) return role;
    return undefined;
  }
}
