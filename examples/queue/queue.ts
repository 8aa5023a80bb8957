import { defineMachine } from '../../src/index.ts';

// biome-ignore lint/style/noDefaultExport: --machine FILE loads the default export
export default defineMachine({
  name: 'queue',
  version: 1,
  state: () => ({ next: 1, jobs: new Map<number, string>(), deadlines: new Map<number, number>() }),
  commands: {
    add(state, payload: string) {
      state.jobs.set(state.next, payload);
      return state.next++;
    },
    take(state, _: undefined, { now }) {
      for (const [id, payload] of state.jobs) {
        if (state.deadlines.has(id)) continue;
        state.deadlines.set(id, now + 10_000);
        return { id, payload };
      }
      return undefined;
    },
    finish(state, id: number) {
      if (!state.jobs.delete(id)) throw new Error(`There is no job ${id}`);
      state.deadlines.delete(id);
    },
    retry(state, _: undefined, { now }) {
      for (const [id, deadline] of state.deadlines) if (deadline <= now) state.deadlines.delete(id);
    },
  },
  queries: {
    size: (state) => state.jobs.size,
    waiting: (state) => state.jobs.size - state.deadlines.size,
  },
  timers: { retry: (state) => [...state.deadlines.values()].reduce((a, b) => (b < a ? b : a), Infinity) },
  samples: { add: (random) => `job ${random()}`, finish: (random) => Math.ceil(random() * 100) },
});
