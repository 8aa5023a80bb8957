export interface UsageGroup {
  /** Empty for the records without a prefix, a namespace or a known program. Null for all groups beyond the limit. */
  readonly name: string | null;
  /** The number of records, current and old. */
  revisions: number;
  currentBytes: number;
  /** The size of tombstones and superseded records. */
  oldBytes: number;
}

/** Each list has the largest group first. All but `keys` add up to the parts `currentKeys` and `oldRevisions`. */
export interface KeyUsage extends Readonly<Record<'prefixes' | 'namespaces' | 'programs' | 'keys', UsageGroup[]>> {
  /** The maximum amount by which the old bytes of a key may be too low; 0 if they are exact. */
  readonly keyBytesMissedMax: number;
}
