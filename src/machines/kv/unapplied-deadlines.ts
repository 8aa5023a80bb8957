import { DueQueue } from '../../lib/due-queue.ts';
import type { Increment, KeyLifetime, Touch } from '../../raft/model/transaction.ts';
import type { Moment } from './key-timers.ts';
import { parseKvCommand } from './kv-command.ts';
import { getOperation, listAccesses, type ParsedRequest } from './operations.ts';
import type { TtlStart, TxnCommand } from './protocol.ts';

interface UnappliedWrite {
  /** The earliest of its deadlines. */
  readonly atMs: number;
  readonly sequence: number;
  readonly keys: ReadonlySet<string>;
  readonly applied: Promise<void>;
}

/**
 * The deadlines that this leader has appended, and not yet applied. They have no timers, but one can be due already: if it
 * was given as a past time, or if its commit takes longer than its TTL.
 */
export class UnappliedDeadlines {
  readonly #writes = new DueQueue<UnappliedWrite>(
    ({ atMs }) => atMs,
    ({ sequence }) => sequence,
  );
  #sequence = 0;

  get isEmpty(): boolean {
    return this.#writes.isEmpty;
  }

  hasDue({ passedMs }: Moment): boolean {
    return this.#writes.earliestMs <= passedMs;
  }

  /** Takes a command as it was appended, with its `startMs`. */
  track(bytes: Uint8Array, waitUntilApplied: () => Promise<unknown>): void {
    const text = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);
    const parsed = text.includes('"startMs"') || text.includes('"expiresAtMs"') ? parseKvCommand(bytes) : undefined;
    if (!parsed?.ok || !getOperation(parsed.command).setsDeadlines) return;
    const command = parsed.command as TxnCommand | ((Increment | Touch) & TtlStart);
    const changes = (command.op === 'txn' ? command.changes : [command]) as readonly (KeyLifetime & { key?: string })[];
    const getAtMs = ({ expiresAtMs = Infinity, ttlMs = Infinity }: KeyLifetime) =>
      Math.min(expiresAtMs, (command.startMs ?? Infinity) + ttlMs);
    const forget = () => this.#writes.remove(write);
    const write: UnappliedWrite = {
      atMs: Math.min(getAtMs(command), ...changes.map(getAtMs)),
      sequence: ++this.#sequence,
      keys: new Set(changes.map(({ key }) => key).filter((key) => key !== undefined)),
      applied: waitUntilApplied().then(forget, forget),
    };
    this.#writes.add(write);
  }

  /** Finds the last write with a due deadline that the requests could see. The result resolves when it is applied. */
  findDue(requests: readonly ParsedRequest[], { passedMs }: Moment): Promise<void> | undefined {
    const dueWrites = [...this.#writes.listDue(passedMs)].sort((a, b) => b.sequence - a.sequence);
    const accesses = dueWrites.length === 0 ? [] : requests.flatMap(listAccesses);
    return dueWrites.find(({ keys }) =>
      accesses.some((access) =>
        access.type === 'key'
          ? keys.has(access.name)
          : access.type === 'prefix' && keys.values().some((key) => key.startsWith(access.name)),
      ),
    )?.applied;
  }
}
