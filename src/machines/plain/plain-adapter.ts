// The one place that calls a plain machine's methods, and those that a subclass of the store overrides. They may be
// plain JavaScript, so bytes are copied in both directions, results are checked, and every failure names its method.

import { types } from 'node:util';
import { concatBytes, isBytes } from '../../lib/bytes.ts';
import { getErrorMessage, RaftError } from '../../lib/errors.ts';
import type { Logger } from '../../lib/logger.ts';
import { sum } from '../../lib/math.ts';
import { type Steps, toSingleStep } from '../../lib/steps.ts';
import { getCopyBudgetBytes } from '../../lib/sys/copy-budget.ts';
import { MethodError } from '../../raft/apply-error.ts';
import type { Machine, MachineSnapshot } from '../../raft/machine.ts';
import { createDefaultService } from '../../raft/machine-service.ts';
import type { LogIndex } from '../../raft/model/brands.ts';
import { UNNAMED_MACHINE } from '../../raft/model/machine-name.ts';
import type { Clock } from '../../raft/ports.ts';
import { createHashCheck, type StateCheck, type StateCheckDeps } from '../../raft/state-check.ts';
import { hashSnapshot } from '../../raft/state-hashes.ts';
import type { ChangeHistory, StateMachine } from '../../raft/state-machine.ts';
import { STORE_SNAPSHOTS } from '../kv/kv-snapshot.ts';

const COPIED_CHUNK_BYTES_MAX = 64 * 1024;
const LONG_PAUSE_MS = 1_000;
/** A snapshot up to this size shows that the state is small enough to save it around a `restore`. */
const CHECKED_RESTORE_BYTES_MAX = 1024 * 1024;
const SLOW_RESTORE_MS = 5_000;

/** What a node does without the result of each method. */
const CONSEQUENCES = {
  query: 'Return a Uint8Array, or throw a RaftError with the code machine-error.',
  snapshot: 'Until it returns a Uint8Array, or several, the node cannot save its state, and its log grows.',
  hash: 'Until it is a method that returns an integer, the nodes cannot compare their states.',
  stateBytes: 'Until it is a number, the node ignores it.',
  canGrow: 'Until it returns a boolean, the node assumes that every command grows the state.',
};

/** A tool has no node to keep serving, so without one, a failure of `hash` is thrown. */
export interface GuardedNode {
  readonly logger: Logger;
  readonly clock: Clock;
}

/** The store follows the feature level. It is a plain machine here if it comes from another copy of this package. */
export interface LevelledMachine extends StateMachine {
  apply(index: LogIndex, command: Uint8Array, level?: number, timeMs?: number): Uint8Array;
  correctCommand?(command: Uint8Array, isLine: boolean): Uint8Array;
  neededLevel?(command: Uint8Array): number;
}

export class PlainAdapter implements Machine {
  readonly name = UNNAMED_MACHINE;
  readonly code = undefined;
  readonly workAhead = undefined;
  readonly restoresInPlace = true;
  readonly replayAtStart = undefined;
  readonly isHashCheap = false;
  readonly hashValues = undefined;
  readonly attach = createDefaultService;
  readonly #machine: LevelledMachine;
  readonly #node: GuardedNode | undefined;
  readonly #reportedMethods = new Set<string>();
  #isRestoring = false;
  #isTooLargeToHash = false;
  #hasApplied = false;

  constructor(machine: StateMachine, node: GuardedNode | undefined) {
    this.#machine = machine;
    this.#node = node;
  }

  /** While true, the state belongs to no index. */
  get isRestoring(): boolean {
    return this.#isRestoring;
  }

  get canSnapshot(): boolean {
    return this.#machine.snapshot !== undefined && this.#machine.restore !== undefined && !this.#isRestoring;
  }

  get changes(): ChangeHistory | undefined {
    return this.#machine.changes;
  }

  get stateBytes(): number | undefined {
    try {
      const bytes = this.#machine.stateBytes ?? undefined;
      if (bytes === undefined) return undefined;
      // With NaN, no snapshot would ever be due.
      if (!Number.isFinite(Number(bytes))) throw createResultError(bytes);
      return Number(bytes);
    } catch (error) {
      return this.#warnOnce('stateBytes', error);
    }
  }

  correctCommand(command: Uint8Array, isLine: boolean): Uint8Array {
    return this.#machine.correctCommand?.(command, isLine) ?? command;
  }

  neededLevel(command: Uint8Array): number {
    return this.#machine.neededLevel?.(command) ?? 0;
  }

  canGrow(command: Uint8Array): boolean {
    try {
      const result = this.#machine.canGrow?.(copyBytes(command));
      if (types.isPromise(result)) throw createResultError(result);
      return result ?? true;
    } catch (error) {
      this.#warnOnce('canGrow', error);
      return true;
    }
  }

  apply(index: LogIndex, command: Uint8Array, level: number, timeMs: number): unknown {
    this.#hasApplied = true;
    const response = this.#machine.apply(index, copyBytes(command), level, timeMs);
    return isBytes(response) ? copyBytes(response) : response;
  }

  /** Text and promises pass, because they reach the client intact. */
  query(query: Uint8Array): Uint8Array {
    if (this.#isRestoring) throw new RaftError('unreachable', "This node is waiting for its machine's restore.");
    const check = (response: unknown): unknown => {
      if (isBytes(response)) return copyBytes(response);
      if (types.isPromise(response)) return response.then(check, report);
      if (typeof response !== 'string') this.#warnOnce('query', createResultError(response));
      return response;
    };
    const report = (error: unknown): never => {
      if (!(error instanceof RaftError)) this.#warnOnce('query', error);
      throw error;
    };
    try {
      return check(this.#machine.query(query)) as Uint8Array;
    } catch (error) {
      return report(error);
    }
  }

  /** The user's code fails with a `MethodError`, also while the chunks are read. The node has then been warned. */
  snapshot(): MachineSnapshot | undefined {
    try {
      const result = this.#machine.snapshot?.();
      const chunks = isBytes(result) ? [result] : result;
      if (chunks === undefined) return this.#warnOnce('snapshot', createResultError(chunks));
      if (STORE_SNAPSHOTS.has(chunks)) return { chunks, read: 'freely' };
      if (typeof chunks === 'string' || !(Symbol.iterator in Object(chunks))) throw createResultError(chunks);
      const list = Array.isArray(chunks) ? chunks.map(toChunk) : undefined;
      if (this.#machine.hasImmutableSnapshots === true)
        return { chunks: this.#checkChunks(list ?? chunks), read: 'freely' };
      if (list !== undefined && sum(list.map(({ length }) => length)) <= getCopyBudgetBytes())
        return { chunks: this.#checkChunks(list.map((chunk) => copyBytes(chunk))), read: 'freely' };
      const cause = list === undefined ? 'is a generator or another iterator' : 'is too large to copy';
      return { chunks: this.#copyWhilePaused(this.#checkChunks(list ?? chunks), cause), read: 'paused' };
    } catch (error) {
      throw this.#reportSnapshotError(error);
    }
  }

  restore(snapshot: Uint8Array, index: LogIndex): Promise<void> | undefined {
    const isChecked = !this.#hasApplied || snapshot.length <= CHECKED_RESTORE_BYTES_MAX;
    const [before, wanted] = isChecked ? [this.#peekState(), hashSnapshot([snapshot])] : [];
    // An arrow function that sets the state returns it too, so the result alone proves nothing.
    const requireSet = (result: unknown) => {
      if (result === undefined || before === undefined || before === wanted) return;
      const isKept = typeof result === 'object' && result !== null && Object.values(this.#machine).includes(result);
      if (!isKept && this.#peekState() === before)
        throw new Error('it returned a value, but did not change the state. Let it set the state, and return nothing');
    };
    try {
      const result: unknown = this.#machine.restore?.(snapshot, index);
      if (types.isGeneratorObject(result)) throw new Error('it is a generator, so none of its code has run');
      if (typeof Object(result).then === 'function')
        return this.#awaitRestore(Promise.resolve(result).then(requireSet));
      requireSet(result);
      return undefined;
    } catch (error) {
      throw new MethodError('restore', error);
    }
  }

  /** Returns a hash of the state, if it is small. Before its first `restore`, a machine may be unable to save one. */
  #peekState(): number | undefined {
    const chunks = tryCopyState(this.#machine, CHECKED_RESTORE_BYTES_MAX);
    return chunks && hashSnapshot([chunks]);
  }

  hash(): number | undefined {
    if (this.#machine.hash !== undefined) return this.#tryHash('hash', () => this.#machine.hash?.());
    if (this.#isTooLargeToHash || !this.canSnapshot) return undefined;
    return this.#tryHash('snapshot', () => {
      const hash = hashSnapshot(this.snapshot()?.chunks ?? []);
      this.#isTooLargeToHash = hash === undefined;
      return hash;
    });
  }

  hashInSteps(): Steps<number | undefined> {
    return toSingleStep(() => this.hash());
  }

  openCheck({ stateHashes }: StateCheckDeps): StateCheck {
    return createHashCheck(stateHashes);
  }

  /** Hashes only compare states, so a failure of `compute`, which calls `method`, must not stop a node. */
  #tryHash(method: 'hash' | 'snapshot', compute: () => number | undefined): number | undefined {
    if (this.#isRestoring) return undefined;
    if (this.#node === undefined) return compute();
    try {
      const hash = compute();
      // Peers reject every message whose header has a hash of another type.
      if (hash !== undefined && !Number.isInteger(hash)) throw createResultError(hash);
      return hash;
    } catch (error) {
      return this.#warnOnce(method, error);
    }
  }

  async #awaitRestore(result: unknown): Promise<void> {
    this.#isRestoring = true;
    const cancelWarning = this.#node?.clock.after(SLOW_RESTORE_MS, () =>
      this.#node?.logger.warn(
        `The machine's restore has not finished after ${SLOW_RESTORE_MS / 1000} s, and no command is applied until it does. It must not wait for this node.`,
      ),
    );
    try {
      await result;
      this.#isRestoring = false;
    } catch (error) {
      throw new MethodError('restore', error);
    } finally {
      cancelWarning?.();
    }
  }

  *#checkChunks(chunks: Iterable<unknown>): Generator<Uint8Array> {
    try {
      for (const value of chunks) yield toChunk(value);
    } catch (error) {
      throw this.#reportSnapshotError(error);
    }
    // The state may become unsavable again much later, and the log must not then grow in silence.
    this.#reportedMethods.delete('snapshot');
  }

  /** An iterator may fill the same buffer again. A large chunk is copied piece by piece, which needs little memory. */
  *#copyWhilePaused(chunks: Iterable<Uint8Array>, cause: string): Generator<Uint8Array> {
    const cancelWarning = this.#node?.clock.after(LONG_PAUSE_MS, () =>
      this.#node?.logger.warn(
        `No command has been applied for over a second, because the machine's snapshot ${cause}. If later commands cannot change what it returns, set hasImmutableSnapshots: true on the machine.`,
      ),
    );
    try {
      for (const chunk of chunks)
        for (let start = 0; start < chunk.length; start += COPIED_CHUNK_BYTES_MAX)
          yield copyBytes(chunk, start, start + COPIED_CHUNK_BYTES_MAX);
    } finally {
      cancelWarning?.();
    }
  }

  #reportSnapshotError(error: unknown): MethodError {
    this.#warnOnce('snapshot', error);
    return new MethodError('snapshot', error);
  }

  #warnOnce(method: keyof typeof CONSEQUENCES, error: unknown): undefined {
    if (this.#reportedMethods.has(method)) return;
    this.#reportedMethods.add(method);
    const reason = getErrorMessage(error).replace(/\.$/, '');
    this.#node?.logger.warn(`The machine's ${method} failed: ${reason}. ${CONSEQUENCES[method]}`);
  }
}

/** Returns undefined if `snapshot` fails, or gives more than `bytesMax`. A node reports that when it needs a snapshot. */
export function tryCopyState(machine: StateMachine, bytesMax = Infinity): Uint8Array | undefined {
  try {
    const state = machine.snapshot?.();
    if (typeof state === 'string' || !state?.[Symbol.iterator]) throw createResultError(state);
    const chunks: Uint8Array[] = [];
    let bytes = 0;
    for (const value of isBytes(state) ? [state] : state) {
      const chunk = toChunk(value);
      bytes += chunk.length;
      if (bytes > bytesMax) return undefined;
      chunks.push(copyBytes(chunk));
    }
    return concatBytes(chunks);
  } catch {
    return undefined;
  }
}

/** `Buffer.slice` would not copy. */
function copyBytes(bytes: Uint8Array, start?: number, end?: number): Uint8Array {
  return Uint8Array.prototype.slice.call(bytes, start, end);
}

/** Anything but bytes would be saved wrongly, and the log would then be compacted, losing the state. */
function toChunk(value: unknown): Uint8Array {
  if (isBytes(value)) return value;
  const isByteList = Array.isArray(value) && value.every((item) => item === (item & 0xff));
  if (isByteList || types.isInt8Array(value) || types.isUint8ClampedArray(value)) return new Uint8Array(value);
  throw createResultError(value);
}

/** Names only the type, because the value may be a secret. */
function createResultError(value: unknown): Error {
  // An unhandled rejection would crash the whole process.
  if (types.isPromise(value)) value.catch(() => {});
  const type = Object.prototype.toString.call(value).slice('[object '.length, -1);
  return new Error(`it gave ${typeof value === 'string' ? 'text' : `an unusable value of type ${type}`}`);
}
