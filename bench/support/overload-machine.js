/** A defined machine with a slow query. It is JavaScript, because the nodes load it. */
import { pathToFileURL } from 'node:url';

const { defineMachine } = await import(pathToFileURL(`${process.env.RAFT_DIR}/dist/index.js`).href);

// biome-ignore lint/style/noDefaultExport: --machine loads the default export.
export default defineMachine({
  name: 'overload',
  state: () => ({ count: 0 }),
  commands: { add: (state) => ++state.count },
  queries: {
    count(state, busyMs) {
      for (const endMs = performance.now() + busyMs; performance.now() < endMs;);
      return state.count;
    },
  },
});
