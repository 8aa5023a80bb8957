import { areBytesEqual, EMPTY_BYTES } from '../../../../lib/bytes.ts';
import type { MsgpackMap } from '../../../../logfmt/containers/msgpack.ts';
import { keptValue } from '../../kept-value.ts';
import { indexIn, textIn } from './fields.ts';
import { type Found, type Journal, Table } from './tables.ts';

/** A key as Consul stores it. */
export interface Item {
  readonly value: Uint8Array;
  readonly flags: bigint;
  /** The session that holds its lock; empty if none does, undefined if that is not known. */
  readonly session: string | undefined;
  /** How often it was locked. */
  readonly lockIndex: bigint;
  /** The entry that changed it last. */
  readonly modifyIndex: bigint;
  /** It changed it only if a condition held about what no entry has shown. */
  readonly isAssumed?: boolean;
}

/** What an entry did to a key. */
export interface KeyEvent {
  readonly key: string;
  /** Undefined if no entry has shown it. */
  readonly before: Found<Item>;
  /** Undefined if the session that held it is not known, because that decides. */
  readonly after: Found<Item>;
  /** Why another request than one for this key has changed it, as a clause. */
  readonly cause?: string | undefined;
  /** It changed only if the lock was free, or held by the session that released it. That is not known. */
  readonly isUnsure?: boolean;
  /** Of keys that no entry has shown and that were deleted together: whether this is one of them. */
  readonly covers?: (key: string) => boolean;
  /** What the change depends on and no entry has shown, as a clause. */
  readonly assumes?: string;
}

/** Operations that fail if the key is not as expected. */
const CONDITIONAL: ReadonlySet<string> = new Set([
  'cas',
  'delete-cas',
  'get',
  'check-index',
  'check-session',
  'check-not-exists',
]);

const IS_FALSE = 'its condition was false';
const IS_MISSING = 'the key did not exist';

/** What sessions do with the keys that they hold when they end. */
export type Behavior = 'release' | 'delete' | undefined;

/** Consul's key-value store (agent/consul/state/kvs.go). */
export class KeyValues {
  readonly #items: Table<Item>;
  /** The keys that sessions hold: `SESSION/KEY`. */
  readonly #held: Table<object>;
  readonly #isWhole: boolean;
  readonly #isWanted: (key: string) => boolean;
  #events = new Map<string, KeyEvent>();
  /** The current entry has a condition on what no entry has shown. */
  #isAssumed = false;

  constructor(journal: Journal, isWhole: boolean, isWanted: (key: string) => boolean) {
    this.#items = new Table(journal, isWhole);
    this.#held = new Table(journal, true);
    this.#isWhole = isWhole;
    this.#isWanted = isWanted;
  }

  get items(): readonly (readonly [string, Item])[] {
    return this.#items.under('');
  }

  /** What an entry has done, one event for each key. */
  takeEvents(): readonly KeyEvent[] {
    const events = [...this.#events.values()];
    if (events.length > 0) this.#events = new Map();
    if (!this.#isAssumed) return events;
    this.#isAssumed = false;
    for (const { key, after, covers } of events)
      if (covers === undefined) this.#store(key, after ? { ...after, isAssumed: true } : undefined);
    return events.map((event) => ({ ...event, assumes: 'its condition held' }));
  }

  /** The entry has failed. */
  dropEvents(): readonly KeyEvent[] {
    this.#events = new Map();
    this.#isAssumed = false;
    return [];
  }

  /** Puts a key as it was saved. */
  restore(entry: MsgpackMap): void {
    this.#store(textIn(entry, 'Key'), {
      ...this.#asked(entry),
      session: textIn(entry, 'Session'),
      modifyIndex: indexIn(entry, 'ModifyIndex'),
    });
  }

  /**
   * Carries out an operation on a key. `hasSession` is undefined if it is not known whether its session exists. Returns why it
   * failed.
   */
  apply(op: string, entry: MsgpackMap, { index, hasSession, isKnown }: Request): string | undefined {
    const key = textIn(entry, 'Key');
    const session = textIn(entry, 'Session');
    const expected = indexIn(entry, 'ModifyIndex');
    const before = this.#known(key, expected);
    // What is not known was as its clients expected it: they had seen it.
    const isOther = before !== undefined && (before?.modifyIndex ?? 0n) !== expected;
    this.#isAssumed ||= before === undefined && CONDITIONAL.has(op);
    const holder = before === null ? '' : before?.session;
    const asked = { ...this.#asked(entry), modifyIndex: index };
    switch (op) {
      case 'set':
        this.#put(key, { ...asked, session: holder });
        return undefined;
      case 'cas':
        if (isOther) return IS_FALSE;
        this.#put(key, { ...asked, session: holder });
        return undefined;
      case 'delete':
        this.#delete(key);
        return undefined;
      case 'delete-cas':
        if (before !== null && isOther) return IS_FALSE;
        this.#delete(key);
        return undefined;
      case 'delete-tree':
        this.#deleteTree(key);
        return undefined;
      case 'lock': {
        if (hasSession === false || session === '') return 'its session did not exist';
        const isOthers = holder !== undefined && holder !== '' && holder !== session;
        if (isOthers && isKnown(holder)) return 'another session holds the lock';
        const lockIndex = (before?.lockIndex ?? 0n) + (holder === session ? 0n : 1n);
        this.#put(key, { ...asked, session, lockIndex }, { isUnsure: holder === undefined || isOthers });
        return undefined;
      }
      case 'unlock':
        if (before === null) return IS_MISSING;
        if (holder !== undefined && holder !== session) return 'its session does not hold the lock';
        this.#put(
          key,
          { ...asked, session: '', lockIndex: before?.lockIndex ?? 0n },
          { isUnsure: holder === undefined },
        );
        return undefined;
      case 'get':
        return before === null ? IS_MISSING : undefined;
      case 'check-index':
        return before === null || isOther ? IS_FALSE : undefined;
      case 'check-session':
        return before === null || (holder !== undefined && holder !== session) ? IS_FALSE : undefined;
      case 'check-not-exists':
        return before ? IS_FALSE : undefined;
      default:
        return undefined;
    }
  }

  /** Releases or deletes the keys that a session holds. */
  endSession(session: string, behavior: Behavior, { index, cause }: Ending): void {
    for (const [held] of this.#held.under(`${session}/`)) {
      const key = held.slice(session.length + 1);
      const before = this.#items.get(key);
      const holder = before === null ? '' : before?.session;
      if (holder !== undefined && holder !== session) continue;
      if (behavior === 'release' && before)
        this.#put(key, { ...before, session: '', modifyIndex: index }, { cause });
      else if (behavior === 'delete' && before) this.#delete(key, cause);
      else this.#change({ key, before, after: undefined, cause });
    }
  }

  #asked(entry: MsgpackMap) {
    const value = entry.get('Value');
    return {
      value: keptValue(
        value instanceof Uint8Array ? value : EMPTY_BYTES,
        this.#isWanted(textIn(entry, 'Key')),
      ),
      flags: indexIn(entry, 'Flags'),
      lockIndex: indexIn(entry, 'LockIndex'),
    };
  }

  /** A key whose last change is in doubt is not known, unless a client gives the index of that change. */
  #known(key: string, expected: bigint): Found<Item> {
    const item = this.#items.get(key);
    if (item?.isAssumed === true && item.modifyIndex !== expected) this.#store(key, undefined);
    return this.#items.get(key);
  }

  /** Consul does not touch a key that stays the same. */
  #put(key: string, after: Item, why: Pick<KeyEvent, 'cause' | 'isUnsure'> = {}): void {
    const before = this.#items.get(key);
    if (!before || !isSame(before, after)) this.#change({ key, before, after, ...why });
  }

  #delete(key: string, cause?: string): void {
    const before = this.#items.get(key);
    if (before !== null) this.#change({ key, before, after: null, cause });
  }

  #deleteTree(prefix: string): void {
    for (const [key] of this.#items.under(prefix)) this.#delete(key);
    if (this.#isWhole) return;
    const covers = this.#items.markEmpty(prefix);
    this.#events.set(`${prefix}*`, { key: prefix, before: undefined, after: null, covers });
  }

  #change(event: KeyEvent): void {
    const { key, after, isUnsure } = event;
    const earlier = this.#events.get(key);
    this.#events.set(key, earlier === undefined ? event : { ...event, before: earlier.before });
    this.#store(key, isUnsure ? undefined : after);
    // It may hold the key until it ends.
    if (isUnsure && after?.session) this.#held.set(`${after.session}/${key}`, after);
  }

  #store(key: string, item: Found<Item>): void {
    const holder = this.#items.get(key)?.session;
    if (holder) this.#held.set(`${holder}/${key}`, null);
    if (item?.session) this.#held.set(`${item.session}/${key}`, item);
    this.#items.set(key, item);
  }
}

interface Request {
  readonly index: bigint;
  readonly hasSession: boolean | undefined;
  /** Whether the end of a session would have been seen. */
  readonly isKnown: (session: string) => boolean;
}

interface Ending {
  readonly index: bigint;
  readonly cause: string;
}

function isSame(a: Item, b: Item): boolean {
  return (
    a.flags === b.flags &&
    a.session === b.session &&
    a.lockIndex === b.lockIndex &&
    areBytesEqual(a.value, b.value)
  );
}
