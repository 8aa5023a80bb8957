import { defineMachine } from '../../src/machines/defined/definition.ts';

export interface HoldsState {
  /** Each hold's deadline. */
  readonly holds: Map<string, number>;
  /** The `now` at which each hold has expired, in that order. */
  readonly expired: Map<string, number>;
}

/** Returns a command that expires at most `countMax` holds. */
export function createExpire(countMax = Number.POSITIVE_INFINITY) {
  return (state: HoldsState, _: undefined, { now }: { readonly now: number }) => {
    for (const [id] of [...state.holds].filter(([, deadline]) => deadline <= now).slice(0, countMax)) {
      state.holds.delete(id);
      state.expired.set(id, now);
    }
  };
}

export const findFirstDeadline = (state: HoldsState): number | undefined => Math.min(...state.holds.values());

export function defineHolds(expire = createExpire(), timer = findFirstDeadline) {
  return defineMachine({
    name: 'holds',
    state: (): HoldsState => ({ holds: new Map(), expired: new Map() }),
    commands: {
      hold(state, { ids, ms }: { ids: string[]; ms: number }, { now }) {
        for (const id of ids) state.holds.set(id, now + ms);
        return now + ms;
      },
      release: (state, id: string) => state.holds.delete(id),
      expire,
    },
    queries: { expired: (state) => state.expired },
    timers: { expire: timer },
    samples: { hold: (random) => ({ ids: [`${Math.floor(random() * 20)}`], ms: Math.floor(random() * 3_000) }) },
  });
}
