/** One value of a metric, with its labels. */
export interface Sample {
  readonly labels: Readonly<Record<string, string>>;
  readonly value: number;
}

/** The answer to `/metrics`, by the names of the metrics. */
export type Metrics = ReadonlyMap<string, readonly Sample[]>;

/** The metrics at a time of the monotonic clock. */
export interface Reading {
  readonly atMs: number;
  readonly metrics: Metrics;
  /** Undefined if only metrics are known. */
  readonly term?: number | undefined;
}

/** What is read of more than a thousand lines. */
const WANTED =
  /^(etcd_(cluster_version|debugging_mvcc_(compact|current)_revision|disk_wal_fsync_duration_seconds_bucket|mvcc_db_total_size_in(_use_in)?_bytes|network_(active_peers|peer_received_bytes_total|peer_round_trip_time_seconds_bucket)|server_(has_leader|heartbeat_send_failures_total|id|is_leader|is_learner|leader_changes_seen_total|proposals_(applied|committed|pending)(_total)?|quota_backend_bytes|version))|process_(cpu_seconds_total|resident_memory_bytes|start_time_seconds))[{ ]/;

const LINE = /^(\w+)(?:\{(.*)\})? (\S+)/;
const LABEL = /(\w+)="((?:[^"\\]|\\.)*)"/g;

/** Reads the text format of Prometheus. Undefined if it has nothing of etcd. */
export function metricsIn(text: string): Metrics | undefined {
  const metrics = new Map<string, Sample[]>();
  for (const line of text.split('\n')) {
    if (!WANTED.test(line)) continue;
    const [, name = '', labels = '', value] = LINE.exec(line) ?? [];
    const sample = {
      labels: Object.fromEntries([...labels.matchAll(LABEL)].map(([, key, text]) => [key, text])),
      value: value === '+Inf' ? Number.POSITIVE_INFINITY : Number(value),
    };
    const samples = metrics.get(name);
    if (samples === undefined) metrics.set(name, [sample]);
    else samples.push(sample);
  }
  return metrics.has('etcd_server_has_leader') ? metrics : undefined;
}

/** The value of a metric without labels. */
export function gaugeOf(metrics: Metrics | undefined, name: string): number | null {
  return metrics?.get(name)?.[0]?.value ?? null;
}

/** All metrics without labels, for a report. */
export function gaugesIn(metrics: Metrics | undefined): Readonly<Record<string, number>> {
  const all = [...(metrics ?? [])].flatMap(([name, [first]]) =>
    first === undefined || Object.keys(first.labels).length > 0 ? [] : [[name, first.value] as const],
  );
  return Object.fromEntries(all);
}

/** The label of a metric that only has this one, such as a version. */
export function labelOf(metrics: Metrics | undefined, name: string, label: string): string | null {
  // Of an earlier version, the value is 0.
  return metrics?.get(name)?.find(({ value }) => value > 0)?.labels[label] ?? null;
}

/** How much a counter has grown. Null after a restart, which sets it to 0. */
export function growthOf(before: Reading | undefined, now: Reading | undefined, name: string): number | null {
  const [from, to] = [gaugeOf(before?.metrics, name), gaugeOf(now?.metrics, name)];
  return from === null || to === null || to < from ? null : to - from;
}

/** Times that were measured: how many, and between which limits a part of them ended. */
export interface Times {
  readonly count: number;
  /** The limits of the bucket of a part of them, such as 0.5, in milliseconds. */
  readonly between: (part: number) => readonly [fromMs: number, toMs: number] | undefined;
}

/** The times of a histogram between two readings, or since the start of the process if there is only one. */
export function timesOf(
  before: Reading | undefined,
  now: Reading | undefined,
  { name, to }: { readonly name: string; readonly to?: string },
): Times {
  const bucketsOf = (reading: Reading | undefined) =>
    (reading?.metrics.get(`${name}_bucket`) ?? []).filter(
      ({ labels }) => to === undefined || labels.To === to,
    );
  const earlier = bucketsOf(before);
  const buckets = bucketsOf(now).map(({ labels, value }) => ({
    limitMs: labels.le === '+Inf' ? Number.POSITIVE_INFINITY : 1000 * Number(labels.le),
    count: value - (earlier.find((each) => each.labels.le === labels.le)?.value ?? 0),
  }));
  // Counted from the start of the process, which was between the two readings.
  const isRestarted = buckets.some(({ count }) => count < 0);
  const count = isRestarted ? 0 : (buckets.at(-1)?.count ?? 0);
  return {
    count,
    between: (part) => {
      const position = count === 0 ? -1 : buckets.findIndex((bucket) => bucket.count >= part * count);
      const bucket = buckets[position];
      return bucket && [buckets[position - 1]?.limitMs ?? 0, bucket.limitMs];
    },
  };
}
