import { defineMachine } from '../../src/index.ts';

const createState = () => ({ next: 1, jobs: new Map<number, string>() });
type QueueState = ReturnType<typeof createState>;

/** A job queue. */
export const queue = defineMachine({
  name: 'queue',
  state: createState,
  commands: {
    add(state, payload: string) {
      state.jobs.set(state.next, payload);
      return state.next++;
    },
    remove(state, id: number) {
      if (!state.jobs.delete(id)) throw Object.assign(new RangeError(`There is no job ${id}`), { code: 'NO_JOB' });
    },
    stamp: (_state, _input, { index, now }) => ({ index, now }),
  },
  queries: { size: (state) => state.jobs.size, jobs: (state) => state.jobs },
});

/** The next version, with one more command. */
export const queueWithClear = defineMachine({
  name: 'queue',
  state: createState,
  commands: { ...queue.commands, clear: (state: QueueState) => state.jobs.clear() },
  queries: { size: (state) => state.jobs.size },
});
