/** Selects the figures with which the page opens. */
import { type Figure, judge, quantity, type Result } from "./harness.ts";

/**
 * The rows of the summary, starting with the header.
 * @param results by the name of the benchmark
 * @throws RangeError if a selected figure is not in the results, as after it was renamed
 */
export function summaryRows(results: Readonly<Record<string, Result>>): string[][] {
  const row = (label: string, benchmark: string, typical: string, worst?: string) => {
    const find = (name: string) => {
      const figure = results[benchmark]?.figures.find((each) => each.name === name);
      if (figure === undefined) throw new RangeError(`cannot summarize ${benchmark}: it has no "${name}"`);
      return figure;
    };
    // Some benchmarks record the worst sample as the note of the median.
    const noted = /^worst (.+)/.exec(find(typical).note ?? "")?.[1];
    const worstCell = worst === undefined ? (noted ?? "") : cell(find(worst));
    return [label, cell(find(typical)), worstCell, `\`${benchmark}\``];
  };
  return [
    ["Figure", "Median or only value", "Worst", "Benchmark"],
    row(
      "Outage when a gateway fails, for the slowest fault",
      "failover",
      "Highest median outage of a fault",
      "Worst outage",
    ),
    row(
      "The same between joined clusters, when it stops forwarding",
      "joined-failover",
      "Dropped forwarding: median outage",
      "Dropped forwarding: worst outage",
    ),
    row(
      "Outage when a gateway is cordoned",
      "failover",
      "Planned handover: median outage",
      "Planned handover: worst outage",
    ),
    row("Outage until a relay replaces a broken path", "relays", "Outage from a broken direct path"),
    row("Pings lost in an upgrade", "real-cluster", "Chart upgrade from the last release: pings lost"),
    row("Pings lost in an API server outage", "disruptions", "API server unreachable for 90 s: pings lost"),
    row(
      "Pod throughput relative to plain WireGuard",
      "traffic",
      "Pod throughput of the mesh relative to plain WireGuard",
    ),
    row(
      "Pod throughput with VXLAN relative to plain routes",
      "in-location",
      "Pod throughput with VXLAN relative to plain routes",
    ),
    row("Agent memory with 100 nodes", "rest", "100 nodes, `location`: resident memory"),
    row("Agent memory with 5,000 nodes", "rest", "5,000 nodes, `location`: resident memory"),
    row(
      "Longest stall of an idle agent with 5,000 nodes",
      "rest",
      "5,000 nodes: longest stall of an idle agent",
    ),
    row(
      "An exported endpoint change reaches another cluster",
      "service-latency",
      "Median of 100 changes",
      "Worst of 100 changes",
    ),
  ];
}

function cell(figure: Figure): string {
  return `${quantity(figure.value, figure.unit)}${judge(figure).met ? "" : ", **missed**"}`;
}
