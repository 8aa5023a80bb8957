import { defineMachine } from '../../src/index.ts';

// biome-ignore lint/style/noDefaultExport: --machine FILE loads the default export
export default defineMachine({
  name: 'queue',
  version: 1,
  state: () => ({ next: 1, jobs: new Map<number, string>() }),
  commands: {
    add(state, payload: string) {
      state.jobs.set(state.next, payload);
      return state.next++;
    },
    finish(state, id: number) {
      if (!state.jobs.delete(id)) throw new Error(`There is no job ${id}`);
    },
  },
  queries: {
    size: (state) => state.jobs.size,
    first: (state) => state.jobs.entries().next().value,
  },
  samples: { add: (random) => `job ${random()}`, finish: (random) => Math.ceil(random() * 100) },
});
