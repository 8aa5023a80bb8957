import { toRaftError } from '../../../lib/errors.ts';
import { WATCH_SILENCE_MS } from '../../../lib/limits.ts';
import { nextInteger, type Prng, pickRandom } from '../../../lib/prng.ts';
import { logIndex } from '../../../raft/model/brands.ts';
import type { WatchNews } from '../../../raft/service.ts';
import type { ModelChange, StoreModel } from '../checks/store-model.ts';
import type { Fail } from '../checks/term-check.ts';
import type { SimCluster } from '../cluster.ts';
import { askNode, fateAfter } from '../world/connection.ts';

export interface WatcherParts {
  readonly cluster: SimCluster;
  readonly model: Pick<StoreModel, 'changes'>;
  readonly prng: Prng;
  readonly fail: Fail;
}

/** Watches keys on one node after the other. It must get each change once and in order, or `compacted`. */
export class SimWatcher {
  readonly #parts: WatcherParts;
  readonly #prefix: string;
  /** It has seen everything up to here. Undefined if it begins with the present. */
  #index: number | undefined = 0;

  constructor(parts: WatcherParts) {
    this.#parts = parts;
    this.#prefix = pickRandom(parts.prng, ['', '', 'key/', 'brief/']);
  }

  async run(stop: AbortSignal): Promise<void> {
    const { cluster, prng } = this.#parts;
    while (!stop.aborted) {
      await this.#follow(stop).catch((error: unknown) => {
        if (toRaftError(error).code === 'compacted') this.#index = undefined;
        else fateAfter(error);
      });
      await cluster.clock.sleep(nextInteger(prng, 1, 200));
    }
  }

  async #follow(stop: AbortSignal): Promise<void> {
    const { cluster, prng, model, fail } = this.#parts;
    const node = pickRandom(prng, cluster.nodes);
    const before = model.changes.at(-1)?.index ?? 0;
    const from = this.#index === undefined ? {} : { from: logIndex(this.#index + 1) };
    const selector = { type: 'prefix', prefix: this.#prefix } as const;
    const watch = await askNode(cluster, node, WATCH_SILENCE_MS, (server) =>
      server.watch(selector, { ...from, together: true }),
    );
    try {
      for (let pages = nextInteger(prng, 1, 15); pages > 0 && !stop.aborted; pages--) {
        const news = await askNode(cluster, node, WATCH_SILENCE_MS, () => watch.next());
        if (news === undefined) return;
        const [first] = news.changes;
        if (this.#index === undefined && first !== undefined && first.index <= before)
          fail('watches', `a new watch reports the old entry ${first.index}`);
        this.#index ??= first && first.index - 1;
        this.#compare(news);
        await cluster.clock.sleep(nextInteger(prng, 0, 300));
      }
    } finally {
      watch.close();
    }
  }

  #compare({ changes, index }: WatchNews): void {
    const after = this.#index;
    if (after === undefined) return;
    const all = this.#parts.model.changes;
    const expected = all
      .slice(all.findLastIndex((change) => change.index <= after) + 1)
      .filter((change) => change.index <= index && change.key.startsWith(this.#prefix));
    const words = (list: readonly ModelChange[]) =>
      list.map((each) => `${each.index} ${each.key}=${each.value}`).join(', ');
    if (words(changes) !== words(expected))
      this.#parts.fail(
        'watches',
        `after index ${after}, a watch reports [${words(changes)}], not [${words(expected)}]`,
      );
    this.#index = Math.max(after, index);
  }
}
