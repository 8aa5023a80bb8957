import type { CoreEvent } from '../../core/effects.ts';
import type { Configuration, Member } from '../../model/configuration.ts';
import type { Clock } from '../../ports.ts';
import type { ServiceEvent } from '../../stats.ts';

const EVENTS_MAX = 300;

/**
 * A disk write or a process pause that takes this long is recorded as an event, at most once per
 * `SLOW_EVENT_INTERVAL_MS` for each kind.
 */
const SLOW_EVENT_MS = 500;
const SLOW_EVENT_INTERVAL_MS = 10_000;

type WithoutTimestamp<E> = E extends unknown ? Omit<E, 'atMs'> : never;

/** The most recent events of a node, for display. */
export class EventHistory {
  readonly #clock: Clock;
  readonly #events: ServiceEvent[] = [];
  readonly #lastSlowEventMs = { disk: Number.NEGATIVE_INFINITY, process: Number.NEGATIVE_INFINITY };

  constructor(clock: Clock) {
    this.#clock = clock;
    this.#add({ type: 'started' });
  }

  /** Returns the events, oldest first. */
  list(): readonly ServiceEvent[] {
    return [...this.#events];
  }

  recordCoreEvent(event: CoreEvent): void {
    if (event.type !== 'configuration') {
      this.#add(event);
      return;
    }
    const { voters, oldVoters, learners }: Configuration = event.configuration;
    this.#add({
      type: 'configuration',
      index: event.index,
      voters: voters.map(getMemberId),
      oldVoters: oldVoters?.map(getMemberId) ?? null,
      learners: learners.map(getMemberId),
    });
  }

  recordIfSlow(what: 'disk' | 'process', tookMs: number): void {
    const nowMs = this.#clock.nowMs();
    if (tookMs < SLOW_EVENT_MS || nowMs - this.#lastSlowEventMs[what] < SLOW_EVENT_INTERVAL_MS) return;
    this.#lastSlowEventMs[what] = nowMs;
    this.#add({ type: 'slow', what, tookMs });
  }

  #add(event: WithoutTimestamp<ServiceEvent>): void {
    this.#events.push({ atMs: this.#clock.wallMs(), ...event });
    if (this.#events.length > EVENTS_MAX) this.#events.shift();
  }
}

function getMemberId({ id }: Member): Member['id'] {
  return id;
}
