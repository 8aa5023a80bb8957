// What a view knows about logs that it copies from other hosts.

/** Longer than a poll and a page take on a link that works. */
const CURRENT_MS_MAX = 4_000;

/** A member's log at one moment, and how much of it the copy lacked then. */
export interface Coverage {
  /** When the member was asked, in milliseconds since 1970. */
  readonly atMs: number;
  readonly firstIndex: number;
  readonly lastIndex: number;
  readonly commitIndex: number;
  /** The last index that any member had reported before. Later entries may be newer than the answer. */
  readonly clusterLastIndex: number;
  /** The numbers of entries before and after the copy. */
  readonly earlierCount: number;
  readonly laterCount: number;
}

/** What a view lacks. With several logs, the worst of each. */
export interface Backlog extends Pick<Coverage, 'earlierCount' | 'laterCount'> {
  /** The time of the oldest answer, unless all are current. */
  readonly staleSinceMs: number | undefined;
}

export function computeBacklog(coverages: readonly Coverage[], hasLostContact: boolean): Backlog {
  const atMs = Math.min(Date.now(), ...coverages.map((each) => each.atMs));
  return {
    earlierCount: Math.max(0, ...coverages.map((each) => each.earlierCount)),
    laterCount: Math.max(0, ...coverages.map((each) => each.laterCount)),
    staleSinceMs: hasLostContact || Date.now() - atMs > CURRENT_MS_MAX ? atMs : undefined,
  };
}

export function lacksEntries(copy: Backlog | Coverage | undefined): boolean {
  return copy !== undefined && copy.earlierCount + copy.laterCount > 0;
}
