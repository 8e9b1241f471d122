/** One Kubernetes cluster of a lab. */

import { LabError } from "../errors.ts";
import type { LabHost } from "../hosts/host.ts";
import type { HostRole } from "../scenario/scenario.ts";
import type { ControlPlane } from "./control-plane.ts";

export class Cluster {
  /** Undefined if the scenario declares no clusters. */
  readonly name: string | undefined;
  /** The hosts that have a role in this cluster, in scenario order. */
  readonly hosts: readonly LabHost[];
  /** The agent flags that the scenario sets for this cluster. */
  readonly kgFlags: readonly string[];
  #controlPlane: ControlPlane | undefined;

  constructor(name: string | undefined, hosts: readonly LabHost[], kgFlags: readonly string[]) {
    this.name = name;
    this.hosts = hosts;
    this.kgFlags = kgFlags;
  }

  get nodes(): LabHost[] {
    return this.#withRole("node");
  }

  /** The external peers. */
  get peers(): LabHost[] {
    return this.#withRole("peer");
  }

  get controlPlaneHost(): LabHost | undefined {
    return this.#withRole("control-plane")[0];
  }

  /** @throws LabError `missing` if the cluster has none */
  get controlPlane(): ControlPlane {
    if (this.#controlPlane === undefined) {
      const where = this.name === undefined ? "the scenario" : `cluster ${this.name}`;
      throw new LabError("missing", `cannot reach the control plane: ${where} has none`);
    }
    return this.#controlPlane;
  }

  setControlPlane(controlPlane: ControlPlane): void {
    this.#controlPlane = controlPlane;
  }

  /** Starts `kg` on all nodes concurrently. @param flags appended to those of the scenario */
  async startKg(flags: readonly string[] = []): Promise<void> {
    await Promise.all(this.nodes.map((node) => node.startKg({ flags: [...this.kgFlags, ...flags] })));
  }

  /** Lets kgctl find and reach the agents. Call it after starting them, and again after changing flags. */
  publishAgents(): Promise<void> {
    return this.controlPlane.publishAgents(this.nodes);
  }

  /** Closes the relay from the machine to the API server. Idempotent. */
  async close(): Promise<void> {
    await this.#controlPlane?.close();
  }

  #withRole(kind: HostRole["kind"]): LabHost[] {
    return this.hosts.filter((host) => host.resolved.spec.role?.kind === kind);
  }
}
