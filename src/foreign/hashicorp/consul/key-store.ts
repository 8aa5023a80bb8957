import { copyOrFingerprint } from '../../../inspect/model/foreign-replay.ts';
import { areBytesEqual, EMPTY_BYTES } from '../../../lib/bytes.ts';
import type { MsgpackMap } from '../../containers/msgpack.ts';
import { getTextField, getUint64Field } from '../message.ts';
import { type RowLookup, Table, type UndoJournal } from './tables.ts';

/** The value and metadata of a key, as Consul stores them. */
export interface ConsulItem {
  readonly value: Uint8Array;
  readonly flags: bigint;
  /** The session that holds the lock; empty if none does, undefined if unknown. */
  readonly session: string | undefined;
  /** How many times the lock has been acquired. */
  readonly lockIndex: bigint;
  /** The index of the entry that last changed the key. */
  readonly modifyIndex: bigint;
  /** Set if the last change depended on a condition that the log cannot confirm. */
  readonly isAssumed?: boolean;
}

export interface KeyEvent {
  readonly key: string;
  /** The previous item; null if the key did not exist, undefined if unknown because the log's start is missing. */
  readonly before: RowLookup<ConsulItem>;
  /** The new item; null if it was deleted, undefined if the outcome depends on a session that is unknown. */
  readonly after: RowLookup<ConsulItem>;
  /** The reason for an indirect change, such as the end of a session. */
  readonly cause?: string | undefined;
  /** Set for a lock or unlock that may have failed: the log does not show who held the lock. */
  readonly isLockUncertain?: boolean;
  /** Set only for a `delete-tree` if the log's start is missing. Tests whether it deleted a key that was never seen. */
  readonly isInDeletedRange?: (key: string) => boolean;
  /** An assumption behind the change that the log cannot confirm, such as `its condition held`. */
  readonly assumption?: string;
}

/** Operations that fail if the key is not as expected. */
const CONDITIONAL_OPERATIONS: ReadonlySet<string> = new Set([
  'cas',
  'delete-cas',
  'get',
  'check-index',
  'check-session',
  'check-not-exists',
]);

const CONDITION_FALSE_REASON = 'its condition was false';
const KEY_MISSING_REASON = 'the key did not exist';

/** What happens to a session's locked keys when the session is invalidated; undefined if unknown. */
export type SessionBehavior = 'release' | 'delete' | undefined;

/** A model of Consul's key-value store (agent/consul/state/kvs.go). */
export class ConsulKeyStore {
  readonly #items: Table<ConsulItem>;
  /** The locks that sessions hold, keyed by `SESSION/KEY`. */
  readonly #locks: Table<object>;
  /** Whether every key is known. False if the start of the log is missing. */
  readonly #isComplete: boolean;
  readonly #needsFullValue: (key: string) => boolean;
  #eventsByKey = new Map<string, KeyEvent>();
  /** Whether the current entry has a condition on a key whose state is unknown. */
  #isConditionAssumed = false;

  constructor(journal: UndoJournal, isComplete: boolean, needsFullValue: (key: string) => boolean) {
    this.#items = new Table(journal, isComplete);
    this.#locks = new Table(journal, true);
    this.#isComplete = isComplete;
    this.#needsFullValue = needsFullValue;
  }

  get items(): readonly (readonly [string, ConsulItem])[] {
    return this.#items.listByPrefix('');
  }

  /** Returns and clears the events of the current entry, one per key. */
  takeEvents(): readonly KeyEvent[] {
    const events = [...this.#eventsByKey.values()];
    if (events.length > 0) this.#eventsByKey = new Map();
    if (!this.#isConditionAssumed) return events;
    this.#isConditionAssumed = false;
    // The entry may have failed, so mark its writes as assumed and its deletes as unknown.
    for (const { key, after, isInDeletedRange } of events)
      if (isInDeletedRange === undefined) this.#store(key, after ? { ...after, isAssumed: true } : undefined);
    return events.map((event) => ({ ...event, assumption: 'its condition held' }));
  }

  /** Discards the events of an entry that failed. */
  dropEvents(): void {
    this.#eventsByKey = new Map();
    this.#isConditionAssumed = false;
  }

  /** Restores a key from a snapshot. */
  restore(kvEntry: MsgpackMap): void {
    this.#store(getTextField(kvEntry, 'Key'), {
      ...this.#decodeItem(kvEntry),
      session: getTextField(kvEntry, 'Session'),
      modifyIndex: getUint64Field(kvEntry, 'ModifyIndex'),
    });
  }

  /** Applies an operation to `kvEntry` (Consul's `DirEnt`: key, value, metadata). Returns the reason if it fails. */
  apply(
    op: string,
    kvEntry: MsgpackMap,
    { index, hasSession, isSessionTracked }: OperationContext,
  ): string | undefined {
    const key = getTextField(kvEntry, 'Key');
    const session = getTextField(kvEntry, 'Session');
    const expectedIndex = getUint64Field(kvEntry, 'ModifyIndex');
    const before = this.#confirmOrForget(key, expectedIndex);
    // If the key's state is unknown, assume that `expectedIndex` matches: the client took it from a read of the key.
    const isIndexMismatch = before !== undefined && (before?.modifyIndex ?? 0n) !== expectedIndex;
    this.#isConditionAssumed ||= before === undefined && CONDITIONAL_OPERATIONS.has(op);
    const lockHolder = before === null ? '' : before?.session;
    const newItem = { ...this.#decodeItem(kvEntry), modifyIndex: index };
    switch (op) {
      case 'set':
      case 'cas':
        if (op === 'cas' && isIndexMismatch) return CONDITION_FALSE_REASON;
        this.#put(key, { ...newItem, session: lockHolder });
        return undefined;
      case 'delete':
      case 'delete-cas':
        if (op === 'delete-cas' && before !== null && isIndexMismatch) return CONDITION_FALSE_REASON;
        this.#delete(key);
        return undefined;
      case 'delete-tree':
        this.#deleteTree(key);
        return undefined;
      case 'lock': {
        if (hasSession === false || session === '') return 'its session did not exist';
        const isHeldByOther = lockHolder !== undefined && lockHolder !== '' && lockHolder !== session;
        if (isHeldByOther && isSessionTracked(lockHolder)) return 'another session holds the lock';
        const lockIndex = (before?.lockIndex ?? 0n) + (lockHolder === session ? 0n : 1n);
        const isLockUncertain = lockHolder === undefined || isHeldByOther;
        this.#put(key, { ...newItem, session, lockIndex }, { isLockUncertain });
        return undefined;
      }
      case 'unlock':
        if (before === null) return KEY_MISSING_REASON;
        if (lockHolder !== undefined && lockHolder !== session) return 'its session does not hold the lock';
        this.#put(
          key,
          { ...newItem, session: '', lockIndex: before?.lockIndex ?? 0n },
          { isLockUncertain: lockHolder === undefined },
        );
        return undefined;
      case 'get':
        return before === null ? KEY_MISSING_REASON : undefined;
      case 'check-index':
        return before === null || isIndexMismatch ? CONDITION_FALSE_REASON : undefined;
      case 'check-session':
        return before === null || (lockHolder !== undefined && lockHolder !== session)
          ? CONDITION_FALSE_REASON
          : undefined;
      case 'check-not-exists':
        return before ? CONDITION_FALSE_REASON : undefined;
      default:
        return undefined;
    }
  }

  /** Releases or deletes the keys that a session holds. */
  releaseSessionLocks(session: string, behavior: SessionBehavior, { index, cause }: SessionEnd): void {
    for (const [lockKey] of this.#locks.listByPrefix(`${session}/`)) {
      const key = lockKey.slice(session.length + 1);
      const before = this.#items.get(key);
      const lockHolder = before === null ? '' : before?.session;
      if (lockHolder !== undefined && lockHolder !== session) continue;
      if (behavior === 'release' && before) this.#put(key, { ...before, session: '', modifyIndex: index }, { cause });
      else if (behavior === 'delete' && before) this.#delete(key, cause);
      else this.#recordChange({ key, before, after: undefined, cause });
    }
  }

  #decodeItem(kvEntry: MsgpackMap) {
    const value = kvEntry.get('Value');
    return {
      value: copyOrFingerprint(
        value instanceof Uint8Array ? value : EMPTY_BYTES,
        this.#needsFullValue(getTextField(kvEntry, 'Key')),
      ),
      flags: getUint64Field(kvEntry, 'Flags'),
      lockIndex: getUint64Field(kvEntry, 'LockIndex'),
    };
  }

  /**
   * Returns a key's item. A client takes `expectedIndex` from a read, so a match with `modifyIndex` confirms an assumed
   * write (`isAssumed`). Without a match, the assumed item becomes unknown.
   */
  #confirmOrForget(key: string, expectedIndex: bigint): RowLookup<ConsulItem> {
    const item = this.#items.get(key);
    if (item?.isAssumed === true && item.modifyIndex !== expectedIndex) this.#store(key, undefined);
    return this.#items.get(key);
  }

  /** Writes a key. Like Consul, it skips a write that changes nothing, so that `modifyIndex` stays the same. */
  #put(key: string, after: ConsulItem, details: Pick<KeyEvent, 'cause' | 'isLockUncertain'> = {}): void {
    const before = this.#items.get(key);
    if (!before || !isSameItem(before, after)) this.#recordChange({ key, before, after, ...details });
  }

  #delete(key: string, cause?: string): void {
    const before = this.#items.get(key);
    if (before !== null) this.#recordChange({ key, before, after: null, cause });
  }

  #deleteTree(prefix: string): void {
    for (const [key] of this.#items.listByPrefix(prefix)) this.#delete(key);
    if (this.#isComplete) return;
    const isInDeletedRange = this.#items.markPrefixDeleted(prefix);
    this.#eventsByKey.set(`${prefix}*`, { key: prefix, before: undefined, after: null, isInDeletedRange });
  }

  #recordChange(event: KeyEvent): void {
    const { key, after, isLockUncertain } = event;
    const earlierEvent = this.#eventsByKey.get(key);
    this.#eventsByKey.set(key, earlierEvent === undefined ? event : { ...event, before: earlierEvent.before });
    this.#store(key, isLockUncertain ? undefined : after);
    // The session may have acquired the lock, so its invalidation may affect this key.
    if (isLockUncertain && after?.session) this.#locks.set(`${after.session}/${key}`, after);
  }

  #store(key: string, item: RowLookup<ConsulItem>): void {
    const previousHolder = this.#items.get(key)?.session;
    if (previousHolder) this.#locks.set(`${previousHolder}/${key}`, null);
    if (item?.session) this.#locks.set(`${item.session}/${key}`, item);
    this.#items.set(key, item);
  }
}

interface OperationContext {
  readonly index: bigint;
  /** Whether the operation's session exists; undefined if unknown. */
  readonly hasSession: boolean | undefined;
  /** Whether the replay knows the state of a session, and so would have seen it end. */
  readonly isSessionTracked: (session: string) => boolean;
}

interface SessionEnd {
  readonly index: bigint;
  readonly cause: string;
}

function isSameItem(a: ConsulItem, b: ConsulItem): boolean {
  return (
    a.flags === b.flags && a.session === b.session && a.lockIndex === b.lockIndex && areBytesEqual(a.value, b.value)
  );
}
