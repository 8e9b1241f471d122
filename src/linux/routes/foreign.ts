/** Reads the routes of other programs, and paces the reports of their changes. */
import { type ForeignRoute, LOCAL_TABLE, ROUTE_PROTOCOL } from "../../mesh/index.ts";
import type { Clock } from "../../runtime/index.ts";
import type { NetlinkSocket } from "../netlink/index.ts";
import { type KernelRoute, kernelMetric, listAllRoutes } from "./codec.ts";

/**
 * The limit for each table and protocol, which allows one route per node of the largest cluster. A full BGP
 * table then neither fills the agent's memory nor hides the administrator's routes.
 */
const MAX_ROUTES = 5_000;

/** The first delay collects the commands of one script. The last is the default period of the resync. */
const REPORT_DELAY = { initialMs: 200, maxMs: 30_000 };

/** Lists the usable routes of other programs, except those to the host's own addresses. Throws NetlinkError. */
export function listForeignRoutes(socket: NetlinkSocket): KernelRoute[] {
  const counts = new Map<number, number>();
  const selects = ([family = 0, length, , , table = 0, protocol = 0]: Uint8Array): boolean => {
    const source = (family << 16) | (table << 8) | protocol;
    const count = (counts.get(source) ?? 0) + 1;
    counts.set(source, count);
    return table !== LOCAL_TABLE && (count <= MAX_ROUTES || length === 0);
  };
  return listAllRoutes(socket, { exceptProtocol: ROUTE_PROTOCOL, selects }).filter(({ dead }) => !dead);
}

/** @param linkNames by interface index */
export function toForeignRoute(route: KernelRoute, linkNames: ReadonlyMap<number, string>): ForeignRoute {
  const { destination, table, kind, link } = route;
  return {
    destination,
    table,
    metric: kernelMetric(route),
    link: kind === "unicast" ? linkNames.get(route.firstHop?.link ?? link ?? 0) : undefined,
  };
}

/** Reports an isolated change soon, and doubles the delay for as long as changes keep coming. */
export class PacedReports {
  readonly #clock: Clock;
  readonly #report: () => void;
  #delayMs = 0;
  #reportedAt = Number.NEGATIVE_INFINITY;
  #cancel: (() => void) | undefined;

  constructor(clock: Clock, report: () => void) {
    this.#clock = clock;
    this.#report = report;
  }

  changed(): void {
    if (this.#cancel !== undefined) return;
    const { initialMs, maxMs } = REPORT_DELAY;
    const wasQuiet = this.#clock.elapsed() - this.#reportedAt > maxMs;
    this.#delayMs = wasQuiet ? initialMs : Math.min(2 * this.#delayMs, maxMs);
    this.#cancel = this.#clock.after(this.#delayMs, () => {
      this.#cancel = undefined;
      this.#reportedAt = this.#clock.elapsed();
      this.#report();
    });
  }

  close(): void {
    this.#cancel?.();
  }
}
