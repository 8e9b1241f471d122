/** A registry of Prometheus counters, gauges and histograms. */
import { renderFamily, type Sample } from "./exposition.ts";

/** In seconds, from a single kernel call to the first reconcile of a large mesh. */
const DEFAULT_BUCKETS = [0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10] as const;

/** An invalid metric definition, which is a programming error. */
export class MetricError extends Error {
  readonly code = "metric";
}

export interface Counter<Label extends string = never> {
  /** @param by negative values and NaN are ignored */
  add(by: number, ...labels: LabelValues<Label>): void;
  /** Removes all series. For counters that copy their totals from elsewhere, such as the kernel. */
  clear(): void;
}

export interface Gauge<Label extends string = never> {
  set(value: number, ...labels: LabelValues<Label>): void;
  /** Removes all series, so that stale label sets disappear. */
  clear(): void;
}

export interface Histogram<Label extends string = never> {
  observe(value: number, ...labels: LabelValues<Label>): void;
}

export interface MetricOptions<Label extends string> {
  /** Includes the unit, by Prometheus' convention: `kilo_reconcile_duration_seconds`. */
  readonly name: string;
  readonly help: string;
  readonly labels?: readonly Label[] | undefined;
  /** Label sets beyond this limit share one series in which every label is `other`. @default 500 */
  readonly maxSeries?: number | undefined;
}

export interface HistogramOptions<Label extends string> extends MetricOptions<Label> {
  /** Finite upper bounds in ascending order. @default 0.001 to 10 */
  readonly buckets?: readonly number[] | undefined;
}

/**
 * A metric without labels starts at 0, while a series with labels appears on first use. Registering a
 * duplicate or invalid metric throws a `MetricError`. Updating a metric never throws.
 */
export interface Registry {
  counter<Label extends string = never>(options: MetricOptions<Label>): Counter<Label>;
  gauge<Label extends string = never>(options: MetricOptions<Label>): Gauge<Label>;
  histogram<Label extends string = never>(options: HistogramOptions<Label>): Histogram<Label>;
  /** Calls `update` before each rendering, to refresh gauges. Its errors are ignored. */
  beforeRender(update: () => void): void;
  /** Renders the metrics in the order of their registration. @param includes selects by name; default all */
  render(includes?: (name: string) => boolean): string;
  /** Lists the metrics without values, for generating the reference documentation. */
  describe(): readonly MetricDescription[];
}

export interface MetricDescription {
  readonly name: string;
  readonly type: "counter" | "gauge" | "histogram";
  readonly help: string;
  readonly labels: readonly string[];
}

export function createRegistry(): Registry {
  return new MetricRegistry();
}

interface Family extends MetricDescription {
  readonly samples: () => Sample[];
}

class MetricRegistry implements Registry {
  readonly #families = new Map<string, Family>();
  readonly #updates: (() => void)[] = [];

  counter<Label extends string = never>(options: MetricOptions<Label>): Counter<Label> {
    const series = new SeriesMap(options, () => ({ value: 0 }));
    this.#register("counter", options, () => series.samples(singleValue));
    return {
      add(by, ...labels) {
        if (by >= 0) series.of(labels).value += by;
      },
      clear() {
        series.clear();
      },
    };
  }

  gauge<Label extends string = never>(options: MetricOptions<Label>): Gauge<Label> {
    const series = new SeriesMap(options, () => ({ value: 0 }));
    this.#register("gauge", options, () => series.samples(singleValue));
    return {
      set(value, ...labels) {
        series.of(labels).value = value;
      },
      clear() {
        series.clear();
      },
    };
  }

  histogram<Label extends string = never>(options: HistogramOptions<Label>): Histogram<Label> {
    const bounds = [...(options.buckets ?? DEFAULT_BUCKETS)];
    checkBuckets(options, bounds);
    const series = new SeriesMap(options, () => ({
      sum: 0,
      counts: new Array<number>(bounds.length + 1).fill(0),
    }));
    this.#register("histogram", options, () => series.samples((of) => bucketValues(bounds, of)));
    return {
      observe(value, ...labels) {
        if (Number.isNaN(value)) return;
        const { counts } = series.of(labels);
        const at = bounds.findIndex((bound) => value <= bound);
        const bucket = at < 0 ? bounds.length : at;
        counts[bucket] = (counts[bucket] ?? 0) + 1;
        series.of(labels).sum += value;
      },
    };
  }

  beforeRender(update: () => void): void {
    this.#updates.push(update);
  }

  render(includes = (_name: string) => true): string {
    for (const update of this.#updates) {
      try {
        update();
      } catch {
        // One failed update must not break the scrape. Its gauges keep their previous values.
      }
    }
    return [...this.#families.values()]
      .filter(({ name }) => includes(name))
      .map(({ name, help, type, samples }) => renderFamily(name, help, type, samples()))
      .join("");
  }

  describe(): readonly MetricDescription[] {
    return [...this.#families.values()].map(({ name, type, help, labels }) => ({ name, type, help, labels }));
  }

  #register(type: Family["type"], options: MetricOptions<string>, samples: () => Sample[]): void {
    const { name, help, labels = [] } = options;
    if (!/^[a-zA-Z_:][a-zA-Z0-9_:]*$/.test(name))
      throw new MetricError(`cannot register the metric "${name}": invalid name`);
    if (this.#families.has(name))
      throw new MetricError(`cannot register the metric ${name}: it already exists`);
    for (const label of labels) {
      const reserved = label.startsWith("__") || (type === "histogram" && label === "le");
      if (reserved || !/^[a-zA-Z_][a-zA-Z0-9_]*$/.test(label)) {
        throw new MetricError(`cannot register the metric ${name}: invalid label "${label}"`);
      }
    }
    this.#families.set(name, { name, help, type, labels, samples });
  }
}

function singleValue({ value }: { readonly value: number }): Sample[] {
  return [{ suffix: "", labels: [], value }];
}

function bucketValues(
  bounds: readonly number[],
  { sum, counts }: { readonly sum: number; readonly counts: readonly number[] },
): Sample[] {
  let total = 0;
  const buckets = [...bounds, Number.POSITIVE_INFINITY].map((bound, i): Sample => {
    total += counts[i] ?? 0;
    return { suffix: "_bucket", labels: [["le", bound]], value: total };
  });
  return [
    ...buckets,
    { suffix: "_sum", labels: [], value: sum },
    { suffix: "_count", labels: [], value: total },
  ];
}

function checkBuckets(options: MetricOptions<string>, bounds: readonly number[]): void {
  const ascending = bounds.every(
    (bound, i) => Number.isFinite(bound) && bound > (bounds[i - 1] ?? Number.NEGATIVE_INFINITY),
  );
  if (!ascending || bounds.length === 0) {
    throw new MetricError(
      `cannot register the metric ${options.name}: the buckets must be finite and ascending (${bounds.join(", ")})`,
    );
  }
}

/** Enough for a per-peer metric in a large location, and a bound on memory if labels are misused. */
const DEFAULT_MAX_SERIES = 500;

/** The label argument of a metric update: all labels, or no argument for a metric without labels. */
type LabelValues<Label extends string> = [Label] extends [never]
  ? []
  : [labels: Readonly<Record<Label, string>>];

/** Holds one value for each label set, up to `maxSeries`. */
class SeriesMap<Label extends string, Value> {
  readonly #labels: readonly Label[];
  readonly #limit: number;
  readonly #create: () => Value;
  readonly #series = new Map<
    string,
    { readonly labels: readonly [string, string][]; readonly value: Value }
  >();

  constructor(options: MetricOptions<Label>, create: () => Value) {
    this.#labels = options.labels ?? [];
    this.#limit = options.maxSeries ?? DEFAULT_MAX_SERIES;
    this.#create = create;
    if (this.#labels.length === 0) this.#get([]);
  }

  /** Creates the value on first use. */
  of([labels]: LabelValues<Label>): Value {
    const values: Readonly<Partial<Record<string, string>>> = labels ?? {};
    return this.#get(this.#labels.map((label) => values[label] ?? ""));
  }

  /** Expands each value with `split`, and prepends the labels of its series. */
  samples(split: (value: Value) => Sample[]): Sample[] {
    return [...this.#series.values()].flatMap(({ labels, value }) =>
      split(value).map((sample) => ({ ...sample, labels: [...labels, ...sample.labels] })),
    );
  }

  clear(): void {
    this.#series.clear();
  }

  #get(values: readonly string[]): Value {
    const key = JSON.stringify(values);
    const known = this.#series.get(key);
    if (known !== undefined) return known.value;
    const full = this.#series.size >= this.#limit;
    const others = values.map(() => "other");
    if (full && key !== JSON.stringify(others)) return this.#get(others);
    const labels = this.#labels.map((label, i): [string, string] => [label, values[i] ?? ""]);
    const value = this.#create();
    this.#series.set(key, { labels, value });
    return value;
  }
}
