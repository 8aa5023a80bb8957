import type { Clock } from '../../raft/ports.ts';
import type { ItemTable } from './item-table.ts';
import { KeyTimers } from './key-timers.ts';

/** The store's items with their timers. Each `restore` replaces the items, and the timers then start again. */
export class TimedTable {
  readonly #getItems: () => ItemTable;
  readonly #clock: Pick<Clock, 'nowMs' | 'soon'>;
  #items: ItemTable;
  #timers: KeyTimers;
  /** The steps that remain until every deadline has its timer. */
  #loading: Iterator<void> | undefined;

  /** The node does not run yet, so the first timers may take one long turn. */
  constructor(getItems: () => ItemTable, clock: Pick<Clock, 'nowMs' | 'soon'>) {
    this.#getItems = getItems;
    this.#clock = clock;
    this.#items = getItems();
    this.#timers = new KeyTimers(clock);
    Array.from(this.#items.startTimers(this.#timers));
  }

  get items(): Pick<ItemTable, 'findTimer' | 'listKeys'> {
    this.#followRestore();
    return this.#items;
  }

  get timers(): KeyTimers {
    this.#followRestore();
    return this.#timers;
  }

  /** Whether every deadline has its timer. */
  get isComplete(): boolean {
    this.#followRestore();
    return this.#loading === undefined;
  }

  /** The runtime restores a leader's snapshot, but a subclass of the store may also call `restore` in a command. */
  #followRestore(): void {
    if (this.#items === this.#getItems()) return;
    this.#items = this.#getItems();
    this.#timers = new KeyTimers(this.#clock);
    this.#loading = this.#items.startTimers(this.#timers);
    this.#load(this.#loading);
  }

  #load(steps: Iterator<void>): void {
    if (this.#loading !== steps) return;
    if (steps.next().done === true) this.#loading = undefined;
    else this.#clock.soon(() => this.#load(steps));
  }
}
