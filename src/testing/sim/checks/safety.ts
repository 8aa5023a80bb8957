import type { Clock } from '../../../raft/ports.ts';
import { type Applied, type SimNode, statusOf } from '../node.ts';
import type { Tap } from '../taps.ts';
import { AppliedCheck } from './applied-check.ts';
import { areMajorities, configurationsIn } from './durable-state.ts';
import { LostDataCheck } from './lost-data-check.ts';
import { NodeCheck } from './node-check.ts';
import { RequestCheck } from './request-check.ts';
import { StoreModel } from './store-model.ts';
import { type Fail, TermCheck } from './term-check.ts';

/** All checks that run beside a simulated cluster. */
export class SafetyChecks {
  readonly requests: RequestCheck;
  /** Undefined for another machine than the key-value store. */
  readonly model: StoreModel | undefined;
  readonly #fail: Fail;
  readonly #applied = new AppliedCheck();
  readonly #terms: TermCheck;
  readonly #nodes = new Map<SimNode, NodeCheck>();
  readonly #losses = new Map<SimNode, LostDataCheck>();
  /** The highest index at which any node has applied a command. */
  lastApplied = 0;
  #level = 0;

  constructor(fail: Fail, isStore: boolean) {
    this.#fail = fail;
    this.#terms = new TermCheck(fail);
    this.requests = new RequestCheck(fail);
    this.model = isStore ? new StoreModel(fail) : undefined;
  }

  get allApplied(): readonly Applied[] {
    return this.#applied.all;
  }

  of(node: SimNode): NodeCheck {
    const check = this.#nodes.get(node) ?? new NodeCheck(node, this.#terms, this.#fail);
    this.#nodes.set(node, check);
    return check;
  }

  tapsOf(node: SimNode): readonly Tap[] {
    return [this.of(node), this.lossOf(node)];
  }

  lossOf(node: SimNode): LostDataCheck {
    const check = this.#losses.get(node) ?? new LostDataCheck(node, this.of(node), this.#fail);
    this.#losses.set(node, check);
    return check;
  }

  applied(applied: Applied, clock: Clock): void {
    const broken = this.#applied.add(applied);
    if (broken !== undefined) this.#fail(broken.property, broken.detail);
    if (applied.index <= this.lastApplied) return;
    this.lastApplied = applied.index;
    this.requests.applied(applied);
    this.model?.apply(applied, clock.nowMs());
  }

  /**
   * Called when a linearizable read begins; the result is called when it is answered. In between, a leader must have reached a
   * majority (dissertation 6.4). If the members have changed, it is not known of which configuration.
   */
  reading(): () => void {
    const before = [...this.#nodes].map(([{ id }, check]) => ({
      id,
      check,
      heard: check.heard,
      index: check.durable?.configuration.index,
    }));
    return () => {
      const wasReached = (id: string) =>
        before.some((node) => node.id === id && node.check.heard > node.heard);
      const isExplained = before.some(({ id: leader, check: { durable }, index }) => {
        if (durable === undefined) return false;
        const { configuration } = durable.configuration;
        const isChanging =
          durable.configuration.index !== index ||
          configurationsIn(durable.writing?.entries ?? []).length > 0;
        // A leader leaves a joint configuration before it writes the next one.
        return (
          isChanging ||
          areMajorities({ ...configuration, oldVoters: null }, (id) => id === leader || wasReached(id))
        );
      });
      if (!isExplained)
        this.#fail('reads', 'a read is answered although no leader has reached a majority since it began');
    };
  }

  /** Called now and then. `steady` are the members that are neither joining nor leaving. */
  look(nodes: readonly SimNode[], steady: readonly SimNode[]): void {
    for (const node of nodes) {
      const { failure, id } = node;
      if (failure?.code === 'unexpected' || failure?.code === 'machine-error')
        this.#fail('assertions', `node${id}: ${failure.message}`);
      const status = node.pausedWork === undefined ? statusOf(node) : undefined;
      if (status === undefined) continue;
      this.of(node).look(status);
      this.lossOf(node).look(status);
      const { level = 0 } = status;
      const tooOld = level > this.#level ? steady.find(({ levelMax }) => levelMax < level) : undefined;
      this.#level = Math.max(this.#level, level);
      if (tooOld !== undefined)
        this.#fail('upgrades', `level ${level} was reached before node${tooOld.id} was upgraded`);
    }
  }
}
