import { formatUtcTime } from '../../../lib/sys/time-text.ts';
import { parseKvCommandAtLevel } from '../../../raft/kv/format-1-command.ts';
import type { KvCommand } from '../../../raft/kv/protocol.ts';
import { getPayloadLevel } from '../../../raft/model/entry.ts';
import { LEVEL_MAX } from '../../../raft/model/level.ts';
import type { KeyChange, LogEntry } from '../../systems/foreign-entry.ts';
import { transactionChanges } from '../kv-changes.ts';
import { type AnyPayload, callerOf, commandBytes, kindOf, payloadOf, timeOf } from '../payload.ts';
import { textOfEntry } from '../readable.ts';
import type { ExpressionSubject } from './expression.ts';

export const WHERE_SUBJECT: ExpressionSubject = {
  flag: '--where',
  variables: {
    index: 'int',
    term: 'int',
    offset: 'int',
    size: 'int',
    kind: 'string',
    text: 'string',
    op: 'string',
    key: 'string',
    value: 'string',
    session: 'string',
    sequence: 'int',
    time: 'string',
    caller: 'string',
  },
  example: 'op == "put" && key.startsWith("user/")',
};

/**
 * The variables of `WHERE_SUBJECT` for an entry. Fields that an entry does not have are empty or 0. Commands are
 * decoded only when a condition needs them.
 */
export class EntryValues {
  readonly #frame: LogEntry;
  readonly #change: KeyChange | undefined;
  #payload: AnyPayload | undefined;
  #command: KvCommand | null | undefined;

  /** Of transactions, and of the entries of other systems, these are the values for one of the changes. */
  constructor(frame: LogEntry, change: KeyChange | undefined = frame.foreign?.payload.changes[0]) {
    this.#frame = frame;
    this.#change = change;
  }

  /**
   * The values for each key that an entry changes: a transaction can have several. Of the keys that it deletes
   * together, the first one and those of `keys`. A transaction of ours also has its own, first.
   */
  static allOf(frame: LogEntry, keys: readonly string[] = []): readonly EntryValues[] {
    const whole = new EntryValues(frame);
    const changes = (frame.foreign?.payload.changes ?? transactionChanges(whole.#kv())).flatMap((change) => [
      change,
      ...keys.filter((key) => change.covers?.(key)).map((key) => ({ ...change, key })),
    ]);
    const parts = changes.map((change) => new EntryValues(frame, change));
    return frame.foreign !== undefined && parts.length > 0 ? parts : [whole, ...parts];
  }

  get index(): bigint {
    return this.#frame.index;
  }

  get term(): bigint {
    return this.#frame.term;
  }

  get offset(): bigint {
    return BigInt(this.#frame.offset);
  }

  get size(): bigint {
    return BigInt(commandBytes(this.#frame));
  }

  get kind(): string {
    return kindOf(this.payload);
  }

  get text(): string {
    return textOfEntry(this.payload);
  }

  /** The operation of a key-value command. */
  get op(): string {
    return this.#change?.op ?? this.#kv()?.op ?? '';
  }

  /** Or the name of a lock. */
  get key(): string {
    if (this.#change !== undefined) return this.#change.key;
    const command = this.#first();
    if (command !== null && 'lock' in command) return command.lock ?? '';
    return command !== null && 'key' in command ? command.key : '';
  }

  /** What such keys are called together. Not available in conditions. */
  get group(): string | undefined {
    return this.#change?.group;
  }

  get value(): string {
    if (this.#change !== undefined) return this.#change.value;
    const command = this.#first();
    return command !== null && 'value' in command ? (command.value ?? '') : '';
  }

  /** The value that the entry writes if its condition holds; null if it writes none. Not available in conditions. */
  get written(): string | null {
    if (this.#change !== undefined) return this.#change.op === 'put' ? this.#change.value : null;
    const command = this.#first();
    return command !== null && 'value' in command ? command.value : null;
  }

  /**
   * The value that a `cas` compares with; null if the key must not exist, and for other commands. Not available in
   * conditions.
   */
  get expect(): string | null {
    const command = this.#kv();
    return command?.op === 'cas' ? command.expect : null;
  }

  get session(): string {
    return this.payload.kind === 'session' ? this.payload.place.session : '';
  }

  get sequence(): bigint {
    return this.payload.kind === 'session' ? BigInt(this.payload.place.sequence) : 0n;
  }

  /** In UTC, so that times can be compared as texts. */
  get time(): string {
    const timeMs = timeOf(this.payload);
    return timeMs === undefined ? '' : formatUtcTime(timeMs);
  }

  get caller(): string {
    return callerOf(this.#frame) ?? '';
  }

  get payload(): AnyPayload {
    this.#payload ??= payloadOf(this.#frame);
    return this.#payload;
  }

  /** Of a transaction, its first change. */
  #first(): KvCommand | null {
    const command = this.#kv();
    return command?.op === 'txn' ? (command.changes[0] ?? null) : command;
  }

  #kv(): KvCommand | null {
    if (this.#command === undefined) this.#command = kvCommandOf(this.payload);
    return this.#command;
  }
}

/** The key-value command in an entry; null if there is none. */
export function kvCommandOf(payload: AnyPayload): KvCommand | null {
  if (!('command' in payload)) return null;
  const parsed = parseKvCommandAtLevel(payload.command, getPayloadLevel(payload, LEVEL_MAX));
  return parsed.ok ? parsed.command : null;
}
