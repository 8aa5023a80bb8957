// Three versions of one machine. That they compile without a cast is part of the test.

import { defineMachine } from '../../src/machines/defined/definition.ts';

export const seatsV1 = defineMachine({
  name: 'seats',
  state: () => ({ orders: new Map<number, number>() }),
  commands: {
    buy: (state, seats: number, { index }) => seats <= 6 && state.orders.set(index, seats).size,
    clear: (state) => state.orders.clear(),
  },
  queries: { count: (state) => state.orders.size },
  samples: { buy: (random) => Math.ceil(random() * 8) },
});

/** Changes a command, and adds a field, a command and a query. */
export const seatsV2 = defineMachine({
  name: 'seats',
  version: 2,
  previous: seatsV1,
  migrate: (old) => ({ ...old, credit: old.orders.size }),
  state: () => ({ orders: new Map<number, number>(), credit: 100 }),
  commands: {
    ...seatsV1.commands,
    buy: (state, seats: number, { index }) => seats <= 4 && state.orders.set(index, seats).size,
    refund: (state) => ++state.credit,
  },
  queries: { ...seatsV1.queries, credit: (state) => state.credit },
  samples: seatsV1.samples,
  schemas: seatsV1.schemas,
});

/** Removes a command. */
export const seatsV3 = defineMachine({
  name: 'seats',
  version: 3,
  previous: seatsV2,
  state: seatsV2.state,
  commands: { buy: seatsV2.commands.buy, refund: seatsV2.commands.refund },
  queries: seatsV2.queries,
});
