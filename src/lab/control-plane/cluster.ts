/** One cluster of a lab: the hosts that have their roles in it, its control plane, and the flags of its agents. */

import { LabError } from "../errors.ts";
import type { LabHost } from "../hosts/host.ts";
import type { HostRole } from "../scenario/scenario.ts";
import type { ControlPlane } from "./control-plane.ts";

export class Cluster {
  /** Undefined where the scenario has only one. */
  readonly name: string | undefined;
  /** Those with a role, in the order of the scenario. */
  readonly hosts: readonly LabHost[];
  /** Flags of its agents, as the scenario has them. */
  readonly kgFlags: readonly string[];
  #controlPlane: ControlPlane | undefined;

  constructor(name: string | undefined, hosts: readonly LabHost[], kgFlags: readonly string[]) {
    this.name = name;
    this.hosts = hosts;
    this.kgFlags = kgFlags;
  }

  /** Hosts that are Kubernetes nodes. */
  get nodes(): LabHost[] {
    return this.#withRole("node");
  }

  /** Hosts that are external peers. */
  get peers(): LabHost[] {
    return this.#withRole("peer");
  }

  /** The host of the API server. */
  get controlPlaneHost(): LabHost | undefined {
    return this.#withRole("control-plane")[0];
  }

  /** @throws LabError `missing` in a cluster without one */
  get controlPlane(): ControlPlane {
    if (this.#controlPlane === undefined) {
      const where = this.name === undefined ? "the scenario" : `cluster ${this.name}`;
      throw new LabError("missing", `cannot reach the control plane: ${where} has none`);
    }
    return this.#controlPlane;
  }

  /** The lab has started it. */
  serveBy(controlPlane: ControlPlane): void {
    this.#controlPlane = controlPlane;
  }

  /** Starts `kg` on all nodes at once. @param flags further ones, after those of the scenario */
  async startKg(flags: readonly string[] = []): Promise<void> {
    await Promise.all(this.nodes.map((node) => node.startKg({ flags: [...this.kgFlags, ...flags] })));
  }

  /** Ends the way in from the machine. Idempotent. */
  async close(): Promise<void> {
    await this.#controlPlane?.close();
  }

  #withRole(kind: HostRole["kind"]): LabHost[] {
    return this.hosts.filter((host) => host.placed.spec.role?.kind === kind);
  }
}
