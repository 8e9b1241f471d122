/** Which paths have a stream of pings while a fault lasts. Pure. */
import type { Ends } from "../scenario/file/index.ts";

/** Streams without being asked for: each is a process that sends and reads 100 packets a second, and a laptop has few cores. */
const DEFAULT_STREAMS = 6;

/** An end of paths, and the place that its host is in (its host's name for one that is in none). */
export interface PlacedEnd {
  readonly name: string;
  readonly host: string;
  readonly place: string;
}

/**
 * One stream between every two places, from the first pod of one to the first pod of the other, where pods of the host that is hit stand at the
 * far end: a stream ends with the host that it comes from. Where there are too many, those of that host count first.
 * @param hit name of the host that the fault is about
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

/** The pod on the host that is hit, where it is in this place; else the first one. */
function representative(pods: readonly PlacedEnd[], place: string, hit: string | undefined): PlacedEnd {
  const here = pods.filter((pod) => pod.place === place);
  const found = here.find((pod) => pod.host === hit) ?? here[0];
  if (found === undefined) throw new RangeError(`cannot choose a stream: no pod in ${place}`);
  return found;
}
