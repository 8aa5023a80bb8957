import type { LogEntry } from './foreign-entry.ts';

/** What an entry did to one key. */
export interface ForeignChange {
  readonly key: string;
  /** Null if the key did not exist, or if the entry that wrote it is gone. */
  readonly before: Uint8Array | null;
  readonly after: Uint8Array | null;
  /** Only if keys that no entry has shown are deleted together: whether this is one of them. `key` is then their prefix. */
  readonly covers?: (key: string) => boolean;
  /** The number of the state that last changed the key before; undefined if it is not known. */
  readonly revisionBefore?: number | undefined;
  /** One of the values is a secret. */
  readonly isSecret?: boolean;
  /** Whether the key still exists is not known. */
  readonly isUnsure?: boolean;
  /** What the change depends on and no entry shows, as a clause. A later change of the key can confirm it. */
  readonly assumes?: string | undefined;
  describe(): ChangeWords;
}

/** A change as its operators would describe it. */
export interface ChangeWords {
  /** Such as `phase: Pending -> Running`. */
  readonly words: string;
  /** What follows them and has no values, such as `because session 8f21c0de ended`. */
  readonly more?: string | undefined;
  /** The program that made it, if the value names one. */
  readonly program?: string | undefined;
}

/** What a change depends on, in words. */
export function assumptionWords({ assumes }: Pick<ForeignChange, 'assumes'>): string {
  return assumes === undefined ? '' : `if ${assumes}`;
}

/** Whether a change took place cannot be told. */
export const UNKNOWN_CHANGE = 'unknown, because its condition is about entries that are missing';

/** What an entry did, when, and who asked for it, as far as it says. */
export interface ForeignEffect {
  /** In order, of the keys that are wanted. */
  readonly changes: readonly ForeignChange[];
  /** That system's number of this state; undefined if it has none, or if nothing changed. */
  readonly revision?: number | undefined;
  /** Why it did not do what it says, as a clause. */
  readonly refusal?: string | undefined;
  /** The name that the client logged in with. */
  readonly user?: string | undefined;
  /** The name of the member that took the request from the client, else its id. */
  readonly member?: string | undefined;
  readonly time?: TimeHint | undefined;
}

/**
 * What an entry says about its time. `exact`: when its leader got it. `about`: when its client sent it. `after`: it is later,
 * by an unknown time.
 */
export interface TimeHint {
  readonly timeMs: number;
  readonly is: 'exact' | 'about' | 'after';
}

/** Tells what entries say about their times. They must come in order. */
export interface ForeignClock {
  see(entry: LogEntry): TimeHint | undefined;
}

/** A key and its value in the state of another system. */
export interface ForeignItem {
  readonly key: string;
  readonly value: Uint8Array;
  /** The number of the state that last changed it, or the index of the entry; undefined if it is not known. */
  readonly revision: number | undefined;
  /** The value as its operators would describe it, if it is no text. */
  readonly words?: string | undefined;
  readonly isSecret?: boolean;
  /** What else its operators see of it, by the names that they know. */
  readonly properties?: Readonly<Record<string, string>>;
}

export interface ReplayStart {
  /** The log begins with its first entry, and there was no state before. */
  readonly isWhole: boolean;
  /** Which keys will be asked for. */
  readonly isWanted: (key: string) => boolean;
}

/** Rebuilds the state of a server from its log. */
export interface ForeignReplay {
  /** Applies the next entry. */
  apply(entry: LogEntry): ForeignEffect;
  /** Sorted by key. */
  items(): Iterable<ForeignItem>;
}

/** A state that was saved, and the last entry whose changes it has. */
export interface SavedReplay {
  readonly replay: ForeignReplay;
  readonly index: bigint;
  readonly term: bigint;
}

/** A state that lies beside a log. */
export interface SavedKeys {
  /** The last entry whose changes it has, if that is known before it is read. */
  readonly index?: bigint;
  /** Undefined if it is missing or damaged, or if its program does not stop writing. */
  read(isWanted: (key: string) => boolean): Promise<SavedReplay | undefined>;
}
