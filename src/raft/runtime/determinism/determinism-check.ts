import type { ApplyResult } from '../../machine/session-machine.ts';
import type { LogIndex, NodeId } from '../../model/brands.ts';
import type { Hello, HelloHashes, ResponseHash } from '../../ports.ts';
import type { ServiceStats, StateDifference } from '../../stats.ts';
import type { StateHashes } from '../telemetry/state-hashes.ts';
import { type EntryPosition, ReplayCheck, type ReplayCheckDeps } from './replay-check.ts';
import { ResponseHashes } from './response-hashes.ts';
import { StateHasher, type StateHasherDeps, type StateReader } from './state-hasher.ts';

const SENT_RANGES_MAX = 8;

interface DeterminismCheckDeps extends ReplayCheckDeps, StateHasherDeps {
  readonly stateHashes: StateHashes;
}

/**
 * Checks that a defined machine gives the same responses and states as on the other nodes, and as before a restart.
 * See docs/internals/decisions/0032-changed-code.md.
 */
export class DeterminismCheck {
  readonly replay: ReplayCheck;
  readonly #deps: DeterminismCheckDeps;
  readonly #responses: ResponseHashes;
  readonly #hasher: StateHasher;
  /** No later entry takes back a response, so a difference stays until one of the two nodes restarts. */
  readonly #responseDifferences = new Map<NodeId, { readonly run: string; readonly difference: StateDifference }>();
  #sentRanges: readonly ResponseHash[] = [];
  #sentThrough: LogIndex;
  #hasDifferedFromPeer = false;

  constructor(deps: DeterminismCheckDeps) {
    this.#deps = deps;
    this.#sentThrough = deps.startIndex;
    this.#responses = new ResponseHashes(deps.startIndex);
    this.replay = new ReplayCheck(deps, this.#responses);
    this.#hasher = new StateHasher(deps, (entry, hash) => {
      deps.stateHashes.record(entry.index, hash);
      this.replay.onStateHashed(entry, hash);
    });
  }

  /** `stateHashes` stays empty, because release 0.3.0 would compare it with hashes of its snapshots' bytes. */
  get helloHashes(): HelloHashes {
    return { stateHashes: [], valueHashes: this.#deps.stateHashes.recentHashes, responseHashes: this.#sentRanges };
  }

  /** Stays true when the peer restarts: it may then agree only because it has the changed code too. */
  get hasDiffered(): boolean {
    return this.#hasDifferedFromPeer || this.replay.mismatch !== undefined;
  }

  /** The peers whose responses differ from this node's. That can show long before the states are compared. */
  get responseDifferences(): readonly StateDifference[] {
    return [...this.#responseDifferences.values()].map(({ difference }) => difference);
  }

  getStats(snapshotIndex: number): Pick<ServiceStats, 'differences' | 'replayMismatch' | 'unsavableState'> {
    const { differences } = this.#deps.stateHashes;
    const { mismatch } = this.replay;
    const { unsavable } = this.#hasher;
    const ofResponses = this.responseDifferences;
    return {
      differences: [...differences, ...ofResponses.filter(({ id }) => differences.every((each) => each.id !== id))],
      ...(mismatch && {
        replayMismatch: {
          after: mismatch.after,
          through: mismatch.through,
          isInSnapshot: snapshotIndex > mismatch.after,
        },
      }),
      ...(unsavable && { unsavableState: unsavable }),
    };
  }

  onEntryApplied(
    entry: EntryPosition,
    timeMs: number | undefined,
    result: ApplyResult | undefined,
    reader: StateReader,
  ): void {
    // A retried command gets the response of an earlier entry.
    const hasRun = result?.type === 'answered' && result.index === entry.index;
    this.#responses.add(entry.index, hasRun ? result.response : undefined);
    this.replay.onEntryApplied(entry);
    if (entry.index === this.replay.expectedStateIndex) void this.#hasher.hash(entry, reader);
    if (timeMs !== undefined) this.#hasher.onEntryApplied(entry, timeMs, reader);
  }

  /** Call it before the responses leave the node. Only the state shows what a command without a result has done. */
  onBatchApplied(last: EntryPosition): void {
    this.replay.saveWindow();
    if (this.replay.isConfirmed) this.#hasher.hashIfCheap((hash) => this.replay.onStateHashed(last, hash));
  }

  onSnapshotRestored(index: LogIndex): void {
    this.#responses.restartAfter(index);
    this.replay.onSnapshotRestored(index);
    this.#sentThrough = index;
  }

  /** Call it about once a second. */
  maintain(applier: StateReader & { readonly position: EntryPosition; readonly unappliedCount: number }): void {
    const [after, through] = [this.#sentThrough, applier.position.index];
    const hash = this.#responses.find(after, through);
    this.#sentThrough = through;
    if (through > after && hash !== undefined)
      this.#sentRanges = [...this.#sentRanges, [after, through, hash] as const].slice(-SENT_RANGES_MAX);
    else if (applier.unappliedCount === 0 && !this.replay.isReplaying) this.#hasher.onIdle(applier.position, applier);
  }

  compare(hello: Hello): void {
    const { id, run, valueHashes = [], responseHashes = [] } = hello;
    this.#deps.stateHashes.compare(hello, valueHashes);
    this.#hasDifferedFromPeer ||= this.#deps.stateHashes.differences.length > 0;
    if (this.#responseDifferences.get(id)?.run === run) return;
    this.#responseDifferences.delete(id);
    const range = responseHashes.find(
      ([after, through, hash]) => (this.#responses.find(after, through) ?? hash) !== hash,
    );
    if (range === undefined) return;
    const [after, through] = range;
    this.#hasDifferedFromPeer = true;
    this.#responseDifferences.set(id, { run, difference: { id, after, through, isResponseOnly: true } });
    this.#deps.logger.warn(
      `Node ${id} and this node gave different responses to a command between index ${after + 1} and ${through}.`,
    );
  }
}
