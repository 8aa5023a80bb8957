// Parses etcd's Prometheus metrics, and computes counter increases and histogram quantiles between two readings.

export interface MetricSample {
  readonly labels: Readonly<Record<string, string>>;
  readonly value: number;
}

/** The samples from `/metrics`, by metric name. */
export type Metrics = ReadonlyMap<string, readonly MetricSample[]>;

/** One scrape of `/metrics`. `atMs` is on the monotonic clock. */
export interface MetricsReading {
  readonly atMs: number;
  readonly metrics: Metrics;
  /** The member's term at that time; undefined if its status was unavailable. */
  readonly term?: number | undefined;
}

/** Matches the few metrics that are used, out of more than a thousand lines. */
const USED_METRICS_PATTERN =
  /^(etcd_(cluster_version|debugging_mvcc_(compact|current)_revision|disk_wal_fsync_duration_seconds_bucket|mvcc_db_total_size_in(_use_in)?_bytes|network_(active_peers|peer_received_bytes_total|peer_round_trip_time_seconds_bucket)|server_(has_leader|heartbeat_send_failures_total|id|is_leader|is_learner|leader_changes_seen_total|proposals_(applied|committed|pending)(_total)?|quota_backend_bytes|version))|process_(cpu_seconds_total|resident_memory_bytes|start_time_seconds))[{ ]/;

const SAMPLE_LINE_PATTERN = /^(\w+)(?:\{(.*)\})? (\S+)/;
const LABEL_PATTERN = /\b(\w+)="((?:[^"\\]|\\.)*)"/g;

/** Parses the Prometheus text format. Returns undefined if the metrics are not etcd's. */
export function parsePrometheusText(text: string): Metrics | undefined {
  const metrics = new Map<string, MetricSample[]>();
  for (const line of text.split('\n')) {
    if (!USED_METRICS_PATTERN.test(line)) continue;
    const [, name = '', labels = '', value] = SAMPLE_LINE_PATTERN.exec(line) ?? [];
    const sample = {
      labels: Object.fromEntries([...labels.matchAll(LABEL_PATTERN)].map(([, key, text]) => [key, text])),
      value: value === '+Inf' ? Number.POSITIVE_INFINITY : Number(value),
    };
    metrics.getOrInsert(name, []).push(sample);
  }
  return metrics.has('etcd_server_has_leader') ? metrics : undefined;
}

/** Returns the value of a metric that has no labels, or null if it is missing. */
export function getGauge(metrics: Metrics | undefined, name: string): number | null {
  return metrics?.get(name)?.[0]?.value ?? null;
}

/** Returns all metrics that have no labels. */
export function collectGauges(metrics: Metrics | undefined): Readonly<Record<string, number>> {
  const gauges = [...(metrics ?? [])].flatMap(([name, [first]]) =>
    first === undefined || Object.keys(first.labels).length > 0 ? [] : [[name, first.value] as const],
  );
  return Object.fromEntries(gauges);
}

/** Returns the current value of a label of an info metric, such as a version. */
export function getMetricLabel(metrics: Metrics | undefined, name: string, label: string): string | null {
  // Samples for earlier versions remain, with the value 0.
  return metrics?.get(name)?.find(({ value }) => value > 0)?.labels[label] ?? null;
}

/** Returns how much a counter grew between two readings. Null if it is missing, or was reset by a restart. */
export function computeCounterIncrease(
  previous: MetricsReading | undefined,
  current: MetricsReading | undefined,
  name: string,
): number | null {
  const [previousValue, currentValue] = [getGauge(previous?.metrics, name), getGauge(current?.metrics, name)];
  return previousValue === null || currentValue === null || currentValue < previousValue
    ? null
    : currentValue - previousValue;
}

export interface DurationHistogram {
  readonly count: number;
  /** Returns the bounds of the bucket that contains a quantile such as 0.5. Undefined without samples. */
  readonly findQuantileBucket: (quantile: number) => readonly [fromMs: number, toMs: number] | undefined;
}

/** Counts the samples since `previous`, or without it since etcd started. `to` selects one peer by its member id. */
export function computeHistogram(
  previous: MetricsReading | undefined,
  current: MetricsReading | undefined,
  { name, to }: { readonly name: string; readonly to?: string },
): DurationHistogram {
  const getBuckets = (reading: MetricsReading | undefined) =>
    (reading?.metrics.get(`${name}_bucket`) ?? []).filter(({ labels }) => to === undefined || labels.To === to);
  const previousBuckets = getBuckets(previous);
  // Prometheus buckets are cumulative: each counts all samples up to its bound `le`, in seconds.
  const buckets = getBuckets(current).map(({ labels, value }) => ({
    upperBoundMs: labels.le === '+Inf' ? Number.POSITIVE_INFINITY : 1000 * Number(labels.le),
    count: value - (previousBuckets.find((each) => each.labels.le === labels.le)?.value ?? 0),
  }));
  // A negative count means that the process restarted between the two readings.
  const hasRestarted = buckets.some(({ count }) => count < 0);
  const count = hasRestarted ? 0 : (buckets.at(-1)?.count ?? 0);
  return {
    count,
    findQuantileBucket: (quantile) => {
      const bucketIndex = count === 0 ? -1 : buckets.findIndex((bucket) => bucket.count >= quantile * count);
      const bucket = buckets[bucketIndex];
      return bucket && [buckets[bucketIndex - 1]?.upperBoundMs ?? 0, bucket.upperBoundMs];
    },
  };
}
