import { RaftError } from '../../../lib/errors.ts';
import { nextInteger, type Prng } from '../../../lib/prng.ts';
import type { SimNode } from '../node.ts';
import type { FakeDisk } from '../world/disk.ts';
import type { FaultInjector } from './fault-injector.ts';

/** Long enough for another node to be elected first, in some cases. */
const RESTART_DELAY_MS_MAX = 2_000;

interface CrashingTrialsDeps {
  readonly injector: FaultInjector;
  readonly prng: Prng;
  isActive(): boolean;
  onCrash(node: SimNode): void;
  fail(property: string, detail: string): void;
}

/** Kills each leader that tries a migration, as a full heap would. One `prepare` may kill each node only once. */
export class CrashingTrials {
  crashCount = 0;
  readonly #deps: CrashingTrialsDeps;
  /** The index of the last `prepare` that killed a node. By disk, because a node that loses it cannot remember. */
  readonly #fatalIndexes = new Map<FakeDisk, number>();

  constructor(deps: CrashingTrialsDeps) {
    this.#deps = deps;
  }

  /** Throws `stopping` after a kill, because a simulated process would otherwise keep running. */
  onTrial(node: SimNode, preparedIndex: number): void {
    const { injector, prng, isActive, onCrash, fail } = this.#deps;
    if (!isActive() || node === injector.operator.damagedNode) return;
    this.crashCount++;
    onCrash(node);
    if (this.#fatalIndexes.get(node.disk) === preparedIndex)
      fail('upgrades', `the upgrade prepared at index ${preparedIndex} has crashed node${node.id} twice`);
    this.#fatalIndexes.set(node.disk, preparedIndex);
    injector.cluster.kill(node);
    injector.restartAfter(nextInteger(prng, 0, RESTART_DELAY_MS_MAX), node);
    throw new RaftError('stopping', 'The process was killed.');
  }
}
