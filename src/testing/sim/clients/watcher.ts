import { toRaftError } from '../../../lib/errors.ts';
import { WATCH_IDLE_TIMEOUT_MS } from '../../../lib/limits.ts';
import { nextInteger, type Prng, pickRandom } from '../../../lib/prng.ts';
import { logIndex } from '../../../raft/model/brands.ts';
import type { WatchNews } from '../../../raft/service.ts';
import type { ModelChange, StoreModel } from '../checks/store-model.ts';
import type { ReportViolation } from '../checks/term-check.ts';
import type { SimCluster } from '../cluster.ts';
import { classifyFailure, sendToNode } from '../world/client-requests.ts';

interface SimWatcherOptions {
  readonly cluster: SimCluster;
  readonly model: Pick<StoreModel, 'changes'>;
  readonly prng: Prng;
  readonly fail: ReportViolation;
}

/** Watches keys, moving from node to node. It must get each change once and in order, or the error `compacted`. */
export class SimWatcher {
  readonly #options: SimWatcherOptions;
  readonly #prefix: string;
  /** The index through which changes were received. Undefined after `compacted`: the next watch starts at the end. */
  #seenThroughIndex: number | undefined = 0;

  constructor(options: SimWatcherOptions) {
    this.#options = options;
    this.#prefix = pickRandom(options.prng, ['', '', 'key/', 'brief/']);
  }

  async run(stopSignal: AbortSignal): Promise<void> {
    const { cluster, prng } = this.#options;
    while (!stopSignal.aborted) {
      await this.#watchRandomNode(stopSignal).catch((error: unknown) => {
        if (toRaftError(error).code === 'compacted') this.#seenThroughIndex = undefined;
        // Called only because it rethrows an error that no injected fault explains.
        else classifyFailure(error);
      });
      await cluster.clock.sleep(nextInteger(prng, 1, 200));
    }
  }

  async #watchRandomNode(stopSignal: AbortSignal): Promise<void> {
    const { cluster, prng, model, fail } = this.#options;
    const node = pickRandom(prng, cluster.nodes);
    const lastIndexAtStart = model.changes.at(-1)?.index ?? 0;
    const from = this.#seenThroughIndex === undefined ? {} : { from: logIndex(this.#seenThroughIndex + 1) };
    const selector = { type: 'prefix', prefix: this.#prefix } as const;
    const watch = await sendToNode(cluster, node, WATCH_IDLE_TIMEOUT_MS, (server) => server.watch(selector, from));
    try {
      for (let pagesLeft = nextInteger(prng, 1, 15); pagesLeft > 0 && !stopSignal.aborted; pagesLeft--) {
        const update = await sendToNode(cluster, node, WATCH_IDLE_TIMEOUT_MS, () => watch.next());
        if (update === undefined) return;
        const [firstChange] = update.changes;
        if (this.#seenThroughIndex === undefined && firstChange !== undefined && firstChange.index <= lastIndexAtStart)
          fail('watches', `a new watch reports the old entry ${firstChange.index}`);
        this.#seenThroughIndex ??= firstChange && firstChange.index - 1;
        this.#compareWithModel(update);
        await cluster.clock.sleep(nextInteger(prng, 0, 300));
      }
    } finally {
      watch.close();
    }
  }

  #compareWithModel({ changes, index }: WatchNews): void {
    const seenThrough = this.#seenThroughIndex;
    if (seenThrough === undefined) return;
    const allChanges = this.#options.model.changes;
    const expected = allChanges
      .slice(allChanges.findLastIndex((change) => change.index <= seenThrough) + 1)
      .filter((change) => change.index <= index && change.key.startsWith(this.#prefix));
    const formatChanges = (list: readonly ModelChange[]) =>
      list.map((each) => `${each.index} ${each.key}=${each.value}`).join(', ');
    if (formatChanges(changes) !== formatChanges(expected))
      this.#options.fail(
        'watches',
        `after index ${seenThrough}, a watch reports [${formatChanges(changes)}], not [${formatChanges(expected)}]`,
      );
    this.#seenThroughIndex = Math.max(seenThrough, index);
  }
}
