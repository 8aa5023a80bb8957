import { areBytesEqual, concatBytes } from '../../lib/bytes.ts';
import { createUsageError } from '../../lib/errors.ts';
import { type Steps, toSingleStep } from '../../lib/steps.ts';
import type { Machine, MachineSnapshot } from '../../raft/machine.ts';
import type { MachineHost, MachineService } from '../../raft/machine-service.ts';
import type { LogIndex } from '../../raft/model/brands.ts';
import { WrongMachineError } from '../../raft/model/machine-name.ts';
import { createHashCheck, type StateCheck, type StateCheckDeps } from '../../raft/state-check.ts';
import type { ChangeHistory, StateMachine } from '../../raft/state-machine.ts';
import { type GuardedNode, PlainAdapter, tryCopyState } from '../plain/plain-adapter.ts';
import { ESTIMATE_RESPONSE, KvMachine, TAKE_SHORT_CALL } from './kv-machine.ts';
import { createKvService } from './kv-service.ts';

/** Runs the key-value store. A method that a subclass overrides is a user's code, and is called like a plain machine's. */
export class StoreAdapter implements Machine {
  readonly name = 'kv';
  readonly code = undefined;
  readonly workAhead = undefined;
  readonly restoresInPlace = true;
  readonly replayAtStart = undefined;
  readonly hashValues = undefined;
  readonly isHashCheap: boolean;
  readonly #store: KvMachine;
  readonly #plain: PlainAdapter;
  readonly #overridesApply: boolean;

  constructor(store: KvMachine, node: GuardedNode | undefined) {
    this.#store = store;
    this.#plain = new PlainAdapter(store, node);
    this.#overridesApply = this.#overrides('apply');
    this.isHashCheap = !this.#overrides('hash');
    if (this.#overrides('snapshot') && !this.#overrides('restore') && !writesOwnFormat(store))
      throw createUsageError(
        'This subclass of KvMachine changes what snapshot returns, but not restore, so it could not load its own data.',
      );
  }

  /** The items, if a query may read them directly. */
  get items(): KvMachine['items'] | undefined {
    return this.#guardsQuery ? undefined : this.#store.items;
  }

  get changes(): ChangeHistory {
    return this.#store.changes;
  }

  get stateBytes(): number | undefined {
    return this.#plain.stateBytes;
  }

  get canSnapshot(): boolean {
    return this.#plain.canSnapshot;
  }

  get #guardsQuery(): boolean {
    return this.#store.query !== KvMachine.prototype.query || this.#plain.isRestoring;
  }

  correctCommand(command: Uint8Array, isLine: boolean): Uint8Array {
    return this.#store.correctCommand(command, isLine);
  }

  neededLevel(command: Uint8Array): number {
    return this.#store.neededLevel(command);
  }

  canGrow(command: Uint8Array): boolean {
    return (this.#overrides('canGrow') ? this.#plain : this.#store).canGrow(command);
  }

  apply(index: LogIndex, command: Uint8Array, level: number, timeMs: number): unknown {
    if (!this.#overridesApply) return this.#store.apply(index, command, level, timeMs);
    this.#store[TAKE_SHORT_CALL]?.();
    const response = this.#plain.apply(index, command, level, timeMs);
    if (!this.#store[TAKE_SHORT_CALL]?.()) return response;
    throw new WrongMachineError(
      'The apply of this subclass of KvMachine passes on too few arguments, so it would drop transactions, leases and locks.',
      ['Write apply(...args) { return super.apply(...args); }, or pass on all four arguments.'],
    );
  }

  query(query: Uint8Array): Uint8Array {
    return (this.#guardsQuery ? this.#plain : this.#store).query(query);
  }

  snapshot(): MachineSnapshot | undefined {
    return this.#overrides('snapshot') ? this.#plain.snapshot() : { chunks: this.#store.snapshot(), read: 'freely' };
  }

  restore(snapshot: Uint8Array, index: LogIndex): Promise<void> | undefined {
    if (this.#overrides('restore')) return this.#plain.restore(snapshot, index);
    this.#store.restore(snapshot, index);
    return undefined;
  }

  hash(): number | undefined {
    return (this.isHashCheap && !this.#plain.isRestoring ? this.#store : this.#plain).hash();
  }

  hashInSteps(): Steps<number | undefined> {
    return toSingleStep(() => this.hash());
  }

  openCheck({ stateHashes }: StateCheckDeps): StateCheck {
    return createHashCheck(stateHashes);
  }

  attach(host: MachineHost): MachineService {
    const store = this.#store;
    return {
      ...createKvService(store, host),
      mayFollowersAnswer: !this.#overrides('query'),
      supportsScopes: store.constructor === KvMachine,
      estimateResponseBytes: (command) => store[ESTIMATE_RESPONSE]?.(command),
    };
  }

  #overrides(method: keyof KvMachine): boolean {
    return this.#store[method] !== KvMachine.prototype[method];
  }
}

/** Whether the unchanged store would make the same state of this machine's log and snapshots. */
export function hasStoreRules(machine: StateMachine): boolean {
  return (['apply', 'snapshot', 'restore'] as const).every((method) => machine[method] === KvMachine.prototype[method]);
}

/** An override may only pass the store's snapshot on, for example to log it. */
function writesOwnFormat(store: KvMachine): boolean {
  const bytes = tryCopyState(store);
  return bytes === undefined || areBytesEqual(bytes, concatBytes([...KvMachine.prototype.snapshot.call(store)]));
}
