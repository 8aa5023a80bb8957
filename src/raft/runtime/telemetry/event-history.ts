import type { CoreEvent } from '../../core/effects.ts';
import type { Configuration, Member } from '../../model/configuration.ts';
import type { Clock } from '../../ports.ts';
import type { ServiceEvent } from '../../stats.ts';

const EVENTS_MAX = 300;

/**
 * A disk write or a pause of the process is an event if it takes this long. At most one event of each kind is recorded
 * in ten seconds.
 */
const SLOW_MS = 500;
const SLOW_INTERVAL_MS = 10_000;

type Happened<E> = E extends unknown ? Omit<E, 'atMs'> : never;

/** The most recent events of a node, for display. */
export class EventHistory {
  readonly #clock: Clock;
  readonly #events: ServiceEvent[] = [];
  readonly #slowMs = { disk: Number.NEGATIVE_INFINITY, process: Number.NEGATIVE_INFINITY };

  constructor(clock: Clock) {
    this.#clock = clock;
    this.#add({ type: 'started' });
  }

  /** Oldest first. */
  list(): readonly ServiceEvent[] {
    return [...this.#events];
  }

  happened(event: CoreEvent): void {
    if (event.type !== 'configuration') {
      this.#add(event);
      return;
    }
    const { voters, oldVoters, learners }: Configuration = event.configuration;
    this.#add({
      type: 'configuration',
      index: event.index,
      voters: voters.map(idOf),
      oldVoters: oldVoters?.map(idOf) ?? null,
      learners: learners.map(idOf),
    });
  }

  took(what: 'disk' | 'process', tookMs: number): void {
    const nowMs = this.#clock.nowMs();
    if (tookMs < SLOW_MS || nowMs - this.#slowMs[what] < SLOW_INTERVAL_MS) return;
    this.#slowMs[what] = nowMs;
    this.#add({ type: 'slow', what, tookMs });
  }

  #add(event: Happened<ServiceEvent>): void {
    this.#events.push({ atMs: this.#clock.wallMs(), ...event });
    if (this.#events.length > EVENTS_MAX) this.#events.shift();
  }
}

function idOf({ id }: Member): Member['id'] {
  return id;
}
