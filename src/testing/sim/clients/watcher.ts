import { toRaftError } from '../../../lib/errors.ts';
import { WATCH_SILENCE_MS } from '../../../lib/limits.ts';
import { nextInteger, type Prng, pickRandom } from '../../../lib/prng.ts';
import { logIndex } from '../../../raft/model/brands.ts';
import type { WatchNews } from '../../../raft/service.ts';
import type { ModelChange, StoreModel } from '../checks/store-model.ts';
import type { ReportViolation } from '../checks/term-check.ts';
import type { SimCluster } from '../cluster.ts';
import { classifyFailure, sendToNode } from '../world/connection.ts';

export interface SimWatcherOptions {
  readonly cluster: SimCluster;
  readonly model: Pick<StoreModel, 'changes'>;
  readonly prng: Prng;
  readonly fail: ReportViolation;
}

/**
 * A simulated client that watches keys, moving from node to node. It must receive each change exactly once and in
 * order, or else the error `compacted`.
 */
export class SimWatcher {
  readonly #options: SimWatcherOptions;
  readonly #prefix: string;
  /**
   * The index up to which the watcher has seen all changes. Undefined if the next watch starts at the current index.
   */
  #seenThrough: number | undefined = 0;

  constructor(options: SimWatcherOptions) {
    this.#options = options;
    this.#prefix = pickRandom(options.prng, ['', '', 'key/', 'brief/']);
  }

  async run(stop: AbortSignal): Promise<void> {
    const { cluster, prng } = this.#options;
    while (!stop.aborted) {
      await this.#watchRandomNode(stop).catch((error: unknown) => {
        if (toRaftError(error).code === 'compacted') this.#seenThrough = undefined;
        else classifyFailure(error);
      });
      await cluster.clock.sleep(nextInteger(prng, 1, 200));
    }
  }

  async #watchRandomNode(stop: AbortSignal): Promise<void> {
    const { cluster, prng, model, fail } = this.#options;
    const node = pickRandom(prng, cluster.nodes);
    const lastIndexAtStart = model.changes.at(-1)?.index ?? 0;
    const from = this.#seenThrough === undefined ? {} : { from: logIndex(this.#seenThrough + 1) };
    const selector = { type: 'prefix', prefix: this.#prefix } as const;
    const watch = await sendToNode(cluster, node, WATCH_SILENCE_MS, (server) =>
      server.watch(selector, { ...from, together: true }),
    );
    try {
      for (let pages = nextInteger(prng, 1, 15); pages > 0 && !stop.aborted; pages--) {
        const update = await sendToNode(cluster, node, WATCH_SILENCE_MS, () => watch.next());
        if (update === undefined) return;
        const [first] = update.changes;
        if (this.#seenThrough === undefined && first !== undefined && first.index <= lastIndexAtStart)
          fail('watches', `a new watch reports the old entry ${first.index}`);
        this.#seenThrough ??= first && first.index - 1;
        this.#compareWithModel(update);
        await cluster.clock.sleep(nextInteger(prng, 0, 300));
      }
    } finally {
      watch.close();
    }
  }

  #compareWithModel({ changes, index }: WatchNews): void {
    const after = this.#seenThrough;
    if (after === undefined) return;
    const all = this.#options.model.changes;
    const expected = all
      .slice(all.findLastIndex((change) => change.index <= after) + 1)
      .filter((change) => change.index <= index && change.key.startsWith(this.#prefix));
    const formatChanges = (list: readonly ModelChange[]) =>
      list.map((each) => `${each.index} ${each.key}=${each.value}`).join(', ');
    if (formatChanges(changes) !== formatChanges(expected))
      this.#options.fail(
        'watches',
        `after index ${after}, a watch reports [${formatChanges(changes)}], not [${formatChanges(expected)}]`,
      );
    this.#seenThrough = Math.max(after, index);
  }
}
