/** Chooses the ping streams for a fault that does not list its own. Pure. */
import type { Ends } from "../scenario/file/index.ts";

/** Each stream is a process that handles 100 packets a second, and a laptop has few cores. */
const DEFAULT_STREAMS = 6;

export interface PlacedEnd {
  readonly name: string;
  readonly host: string;
  /** The host's site, or the host's own name if it is not in a site. */
  readonly place: string;
}

/**
 * Returns one stream for each pair of sites, starting with those that involve the fault's target. A pod on
 * the target host is always the destination, because a stream dies with its source host.
 */
export function defaultStreams(pods: readonly PlacedEnd[], hit: string | undefined): Ends[] {
  const places = [...new Set(pods.map((pod) => pod.place))];
  const pairs = places.flatMap((place, index) =>
    places.slice(index + 1).map((other) => [place, other] as const),
  );
  const streams = pairs.map(([one, two]) => {
    const from = representative(pods, one, hit);
    const to = representative(pods, two, hit);
    const isHit = [from, to].some(({ host }) => host === hit);
    return { isHit, ends: from.host === hit ? { from: to, to: from } : { from, to } };
  });
  return streams
    .sort((a, b) => Number(b.isHit) - Number(a.isHit))
    .slice(0, DEFAULT_STREAMS)
    .map(({ ends: { from, to } }) => ({ from: from.name, to: to.name }));
}

/** The site's pod on the target host, or else its first pod. */
function representative(pods: readonly PlacedEnd[], place: string, hit: string | undefined): PlacedEnd {
  const here = pods.filter((pod) => pod.place === place);
  const found = here.find((pod) => pod.host === hit) ?? here[0];
  if (found === undefined) throw new RangeError(`cannot choose a stream: no pod in ${place}`);
  return found;
}
