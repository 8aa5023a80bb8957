import { RaftError, toRaftError } from '../../lib/errors.ts';
import type { Committed, CoreEvent, Outcome, Outgoing, Persist } from '../core/effects.ts';
import type { Input, LogRead, Proposal } from '../core/inputs.ts';
import type { CoreState } from '../core/state.ts';
import { step } from '../core/step.ts';
import type { Clock, LogStore } from '../ports.ts';
import { type Batch, emptyBatch, mergeEffects, mergePersist } from './merge-effects.ts';
import { Rounds } from './rounds.ts';
import type { Recorder } from './telemetry/recorder.ts';

/** Where the driver passes on effects that it does not handle itself. */
export interface DriverHandlers {
  send(outgoing: Outgoing): void;
  /** These entries may be applied. Called after `outcomes` of the same pass. */
  committed(committed: Committed): void;
  outcome(outcome: Outcome): void;
  /** What the core must know about the machine and the disk: see `Input`. */
  condition(): { readonly unapplied: number; readonly spareBytes: number };
  event(event: CoreEvent): void;
  /** The node must stop: its disk failed, or it cannot safely continue. Called at most once. */
  failed(reason: RaftError): void;
}

export interface DriverParts {
  readonly core: CoreState;
  readonly store: LogStore;
  readonly clock: Clock;
  readonly recorder: Recorder;
  /** How often the core gets a `tick`, in milliseconds. */
  readonly tickMs: number;
}

/** Work that is collected while a write is in progress. */
interface NextWrite {
  persist: Persist | null;
  readonly afterPersist: Outgoing[];
}

/**
 * Runs the core: collects inputs, steps the core through them in one pass, merges the effects, and carries them out in
 * the order that `Effects` demands. Only one write runs at a time. Everything that arrives meanwhile shares the next
 * write and its fdatasync (group commit).
 */
export class CoreDriver {
  readonly #core: CoreState;
  readonly #store: LogStore;
  readonly #clock: Clock;
  readonly #recorder: Recorder;
  readonly #handlers: DriverHandlers;
  readonly #tickMs: number;
  readonly #rounds: Rounds;
  #inputs: Input[] = [];
  #proposals: Proposal[] = [];
  #readIds: number[] = [];
  #isScheduled = false;
  #isStopped = false;
  #lastPassMs: number;
  #cancelTick: () => void = () => {};
  #nextWrite: NextWrite | null = null;
  #writing: Promise<void> | null = null;

  constructor(parts: DriverParts, handlers: DriverHandlers) {
    this.#core = parts.core;
    this.#store = parts.store;
    this.#clock = parts.clock;
    this.#recorder = parts.recorder;
    this.#tickMs = parts.tickMs;
    this.#handlers = handlers;
    this.#lastPassMs = parts.clock.nowMs();
    this.#rounds = new Rounds(parts.core, parts.clock, () => this.#schedule());
  }

  start(): void {
    this.#lastPassMs = this.#clock.nowMs();
    this.#armTick();
  }

  /** Stops accepting input. Resolves when the current write has ended, or after `waitMs`, because a disk may hang. */
  async stop(waitMs: number): Promise<'ended' | 'timed out'> {
    this.#isStopped = true;
    this.#cancelTick();
    this.#nextWrite = null;
    if (this.#writing === null) return 'ended';
    let cancel = (): void => {};
    const waited = new Promise<'timed out'>((resolve) => {
      cancel = this.#clock.after(waitMs, () => resolve('timed out'));
    });
    const outcome = await Promise.race([this.#writing.then(() => 'ended' as const), waited]);
    cancel();
    return outcome;
  }

  /** Ignored after `stop`. */
  enqueue(input: Input): void {
    if (this.#isStopped) return;
    this.#inputs.push(input);
    this.#schedule();
  }

  /** The proposal waits for the next round: see `Rounds`. But it does not wait beyond the next tick. */
  propose(proposal: Proposal): void {
    this.#proposals.push(proposal);
    if (this.#rounds.mayBegin(this.#proposals.length)) this.#schedule();
  }

  readIndex(readId: number): void {
    this.#readIds.push(readId);
    this.#schedule();
  }

  #armTick(): void {
    const dueMs = this.#clock.nowMs() + this.#tickMs;
    this.#cancelTick = this.#clock.after(this.#tickMs, () => {
      this.#recorder.ticked(this.#clock.nowMs() - dueMs, this.#core.log.lastIndex);
      this.#pass({ isTick: true });
      if (!this.#isStopped) this.#armTick();
    });
  }

  #schedule(): void {
    if (this.#isScheduled || this.#isStopped) return;
    this.#isScheduled = true;
    this.#clock.soon(() => {
      this.#isScheduled = false;
      this.#pass();
    });
  }

  /** A failed assertion stops the node cleanly, as a failed disk does. */
  #pass({ isTick } = { isTick: false }): void {
    if (this.#isStopped) return;
    try {
      this.#stepAll(isTick);
    } catch (error) {
      this.#fail(toRaftError(error));
    }
  }

  /**
   * Steps the core through all collected inputs. The tick comes first: after a pause, the core must know how much time
   * has passed before it handles messages.
   */
  #stepAll(isTick: boolean): void {
    const batch = emptyBatch();
    const nowMs = this.#clock.nowMs();
    const elapsedMs = nowMs - this.#lastPassMs;
    const condition = this.#handlers.condition();
    const wallMs = this.#clock.wallMs();
    mergeEffects(batch, step(this.#core, { type: 'tick', elapsedMs, wallMs, ...condition }));
    this.#lastPassMs = nowMs;
    for (const input of this.#takeInputs(isTick)) {
      mergeEffects(batch, step(this.#core, input));
      if (batch.halt !== null) break;
    }
    this.#rounds.measure();
    // Not now, because clients that get their response in this pass may have more.
    const answered = batch.outcomes.filter(({ type }) => type === 'committed').length;
    if (answered > 0) this.#rounds.answered(answered, this.#proposals.length);
    if (this.#rounds.mayBegin(this.#proposals.length)) this.#schedule();
    this.#carryOut(batch);
  }

  #takeInputs(isTick: boolean): Input[] {
    const inputs = this.#inputs;
    if (this.#proposals.length > 0 && (isTick || this.#rounds.mayBegin(this.#proposals.length))) {
      this.#rounds.began(this.#proposals.length);
      inputs.push({ type: 'propose', proposals: this.#proposals });
      this.#proposals = [];
    }
    if (this.#readIds.length > 0) inputs.push({ type: 'readIndex', readIds: this.#readIds });
    this.#inputs = [];
    this.#readIds = [];
    return inputs;
  }

  #carryOut(batch: Batch): void {
    if (batch.halt !== null) {
      this.#fail(
        new RaftError('configuration', `${batch.halt.message}.`, {
          suggestions: ['Upgrade this node: the other nodes may run a newer version.'],
        }),
      );
      return;
    }
    const sendNow = this.#hold(batch);
    // The disk, the peers and the machine work in parallel. On a busy machine, the system lets a local receiver run before it
    // returns from a send. So the first peer gets its message before the write begins, and the others get theirs after it.
    const [first, ...others] = sendNow;
    if (first !== undefined) this.#handlers.send(first);
    this.#writeNext();
    for (const outgoing of others) this.#handlers.send(outgoing);
    for (const event of batch.events) this.#handlers.event(event);
    for (const outcome of batch.outcomes) this.#handlers.outcome(outcome);
    if (batch.committed !== null) this.#handlers.committed(batch.committed);
    for (const read of batch.logReads) this.#readLog(read);
  }

  /** If a batch changes hard state, nothing is sent before it is durable. Otherwise AppendEntries are sent at once. */
  #hold(batch: Batch): readonly Outgoing[] {
    const holdsAll =
      batch.persist?.hardState !== undefined || this.#nextWrite?.persist?.hardState !== undefined;
    const sendNow = holdsAll ? [] : batch.sendBeforePersist;
    const held = holdsAll ? [...batch.sendBeforePersist, ...batch.sendAfterPersist] : batch.sendAfterPersist;
    const isIdle = this.#writing === null && this.#nextWrite === null;
    if (isIdle && batch.persist === null) return [...sendNow, ...held];
    if (held.length === 0 && batch.persist === null) return sendNow;
    this.#nextWrite ??= { persist: null, afterPersist: [] };
    this.#nextWrite.afterPersist.push(...held);
    if (batch.persist !== null)
      this.#nextWrite.persist = mergePersist(this.#nextWrite.persist, batch.persist);
    return sendNow;
  }

  #writeNext(): void {
    if (this.#writing !== null || this.#isStopped) return;
    const write = this.#nextWrite;
    this.#nextWrite = null;
    if (write === null) return;
    this.#writing = this.#write(write).then(
      () => {
        this.#writing = null;
        this.#writeNext();
      },
      (error: unknown) => {
        this.#writing = null;
        this.#fail(toRaftError(error));
      },
    );
  }

  async #write(write: NextWrite): Promise<void> {
    if (write.persist !== null) {
      this.#recorder.writeBegan();
      await this.#store.persist(write.persist);
      this.#recorder.writeEnded(write.persist);
    }
    if (this.#isStopped) return;
    for (const outgoing of write.afterPersist) this.#handlers.send(outgoing);
    if (write.persist !== null) this.enqueue({ type: 'persisted', sequence: write.persist.sequence });
  }

  #readLog(read: LogRead): void {
    this.#store.read(read.from, read.bytesMax, read.entriesMax).then(
      (entries) => this.enqueue({ type: 'logRead', to: read.to, entries }),
      (error: unknown) => this.#fail(toRaftError(error)),
    );
  }

  #fail(reason: RaftError): void {
    if (this.#isStopped) return;
    this.#isStopped = true;
    this.#cancelTick();
    this.#handlers.failed(reason);
  }
}
