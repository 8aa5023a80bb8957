import { defineMachine } from '../../src/machines/defined/definition.ts';

const STANDARD = { name: 'standard' };

/** The same version of one machine, as different deployments have it. */
export function defineShop({
  limit = 6,
  price = 10,
  refusal = 'refused',
  receipt = 'ok',
  onBuy = () => {},
  statesVersion = false,
  fields = {},
} = {}) {
  return defineMachine({
    name: 'shop',
    ...(statesVersion && { version: 1 }),
    state: () => ({ revenue: 0, items: new Map<string, unknown>(), ...fields }),
    commands: {
      buy(state, count: number) {
        onBuy();
        if (count > limit) throw new Error(refusal);
        state.revenue += count * price;
        return receipt;
      },
      open: (state, key: string) => void state.items.set(key, { tier: STANDARD }),
      spoil: (state, key: string) => void state.items.set(key, { tier: /vip/ }),
      fill: (state) => void state.items.set('rows', Array(2_200).fill('x'.repeat(1_000))),
    },
    queries: {
      revenue: (state) => state.revenue,
      standard: (state) => [...state.items].filter(([, item]) => Object(item).tier === STANDARD).map(([key]) => key),
    },
  });
}
