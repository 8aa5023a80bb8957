/** The child process of `timers.ts`. It runs one node of the built checkout, and calls it. */
import { join } from 'node:path';

export interface Options {
  readonly hasTimer: boolean;
  readonly electionTimeoutMs?: number;
}

interface State {
  count: number;
  readonly deadlines: Map<number, number>;
  /** For each expired deadline, the `now` of its command minus the deadline. */
  readonly delaysMs: number[];
}

/** The first deadline is `firstMs` ahead, and the others follow evenly over `spreadMs`. */
interface Schedule {
  readonly count: number;
  readonly firstMs: number;
  readonly spreadMs: number;
}

let scansMs: number[] = [];

function findEarliest({ deadlines }: State): number {
  const startMs = performance.now();
  let earliest = Number.POSITIVE_INFINITY;
  for (const deadline of deadlines.values()) if (deadline < earliest) earliest = deadline;
  scansMs.push(performance.now() - startMs);
  return earliest;
}

const [dataDir = '', listen, peers, options = ''] = process.argv.slice(2);
const { hasTimer, ...timeouts }: Options = JSON.parse(options);
const library: typeof import('../../src/index.ts') = await import(join(import.meta.dirname, '../../dist/index.js'));
const machine = library.defineMachine({
  name: 'deadlines',
  state: (): State => ({ count: 0, deadlines: new Map(), delaysMs: [] }),
  commands: {
    add: (state, amount: number) => (state.count += amount),
    schedule(state, { count, firstMs, spreadMs }: Schedule, { now }) {
      for (let id = 0; id < count; id++) state.deadlines.set(id, now + firstMs + Math.floor((id * spreadMs) / count));
    },
    expire(state, _: undefined, { now }) {
      for (const [id, deadline] of state.deadlines) {
        if (deadline > now) continue;
        state.deadlines.delete(id);
        state.delaysMs.push(now - deadline);
      }
    },
  },
  queries: { delaysMs: (state) => state.delaysMs },
  timers: hasTimer ? { expire: findEarliest } : {},
});
const node = await library.startNode({ machine, dataDir, listen, peers, ...timeouts });

const jobs = {
  isLeader: async () => node.isLeader,
  schedule: (schedule: Schedule) => node.commands.schedule(schedule),
  delaysMs: () => node.queries.delaysMs(),
  async load({ inFlight, seconds }: { inFlight: number; seconds: number }) {
    scansMs = [];
    const [startMs, startCpu] = [performance.now(), process.cpuUsage()];
    let calls = 0;
    const runLoop = async () => {
      for (; performance.now() < startMs + seconds * 1_000; calls++) await node.commands.add(1);
    };
    await Promise.all(Array.from({ length: inFlight }, runLoop));
    const { user, system } = process.cpuUsage(startCpu);
    return { calls, elapsedMs: performance.now() - startMs, cpuUs: user + system, scansMs };
  },
};
export type Jobs = typeof jobs;

process.once('disconnect', () => process.exit());
process.on('message', async ({ job, input }: { job: keyof Jobs; input: never }) => {
  process.send?.({ result: await jobs[job](input) });
});
await node.commands.add(1, { timeoutMs: 60_000 });
process.send?.('ready');
