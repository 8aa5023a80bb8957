import { setTimeout as sleep } from 'node:timers/promises';
import { expect, it, vi } from 'vitest';
import { KvMachine, type StateMachine, startNode } from '../../src/index.ts';
import { getErrorMessage } from '../../src/lib/errors.ts';
import { eventually } from '../support/eventually.ts';
import { temporaryDirectory } from '../support/temporary-directory.ts';

// The commands of a row pass the first state hash, at entry 1,024, and make one snapshot due while they still arrive.
vi.mock('../../src/lib/limits.ts', async (load) => ({ ...(await load<object>()), SNAPSHOT_LOG_BYTES_MIN: 600_000 }));
const COMMANDS = Array.from({ length: 1_100 }, () => 'x'.repeat(1_000));
const PATIENT = { timeoutMs: 60_000 };

/** Its state is a count in decimal, in a buffer that `apply` changes in place. */
function createCounter() {
  const state = Buffer.from('0000');
  return {
    state,
    apply() {
      state.write(String(Number(state) + 1).padStart(4, '0'));
      return Buffer.from(state);
    },
    query: () => Buffer.from(state),
    snapshot: () => Buffer.from(state),
    restore: (snapshot: Uint8Array) => state.set(snapshot),
  };
}

type Counter = ReturnType<typeof createCounter>;
type Outcome = 'right data' | 'a warning' | 'a stop';
type Row = [method: string, mistake: string, Outcome, code: (this: Counter, bytes: Uint8Array) => unknown];

function throwError(): never {
  throw new Error('broken');
}

function throwBareObject(): never {
  throw Object.create(null);
}

const listFailures = (method: string, outcome: Outcome): Row[] => [
  [method, 'throws', outcome, throwError],
  [method, 'throws an object without a prototype', outcome, throwBareObject],
  [method, 'rejects', outcome, async () => throwError()],
];

// biome-ignore format: one row a line
const ROWS: Row[] = [
  ...listFailures('apply', 'a stop'),
  ['apply', 'returns text', 'a stop', () => 'text'],
  ['apply', 'returns its live buffer', 'right data', function () { this.apply(); return this.state; }],
  ...listFailures('query', 'a warning'),
  ['query', 'is async', 'right data', async function () { return this.state; }],
  ['query', 'returns text', 'right data', function () { return String(this.state); }],
  ['query', 'returns floats', 'a warning', () => new Float64Array(1)],
  ...listFailures('snapshot', 'a warning'),
  ['snapshot', 'is async', 'a warning', async function () { return this.snapshot(); }],
  ['snapshot', 'returns nothing', 'a warning', () => {}],
  ['snapshot', 'returns text', 'a warning', () => 'text'],
  ['snapshot', 'returns an ArrayBuffer', 'a warning', () => new ArrayBuffer(4)],
  ['snapshot', 'returns floats', 'a warning', () => new Float64Array(1)],
  ['snapshot', 'yields floats', 'a warning', function* () { yield new Float64Array(1); }],
  ['snapshot', 'returns its live buffer', 'right data', function () { return this.state; }],
  ['snapshot', 'returns a list of numbers as a chunk', 'right data', function () { return [[...this.state]]; }],
  ['snapshot', 'returns a live iterator', 'right data', function () { return [this.state].values(); }],
  ['snapshot', 'is a generator', 'right data', function* () { yield this.snapshot(); }],
  ['snapshot', 'refills a small buffer', 'right data', function* () { const one = Buffer.alloc(1); for (const byte of this.state) yield one.fill(byte); }],
  ...listFailures('restore', 'a stop'),
  ['restore', 'is async', 'right data', async function (snapshot) { await sleep(300); this.restore(snapshot); }],
  ...listFailures('hash', 'a warning'),
  ['hash', 'returns text', 'a warning', () => 'c0ffee'],
  ...listFailures('stateBytes', 'a warning'),
  ['stateBytes', 'is NaN', 'a warning', () => Number.NaN],
  ['stateBytes', 'is a method', 'a warning', () => () => 4],
  ...listFailures('canGrow', 'a warning'),
];

function createMachine(method: string, code: Row[3]): StateMachine {
  const counter = createCounter();
  const call = code.bind(counter);
  // Only a full state makes the node call `canGrow`.
  const machine = { ...counter, ...(method === 'canGrow' && { stateBytes: 2 ** 50 }) } as StateMachine;
  return Object.defineProperty(machine, method, method === 'stateBytes' ? { get: call as () => 0 } : { value: call });
}

/** Sends the commands, restarts the node, and reads the count. */
async function run(machine: () => StateMachine, expectsSnapshot: boolean) {
  const [infos, warnings, stops]: [string[], string[], string[]] = [[], [], []];
  const options = {
    ...{ machine, dataDir: temporaryDirectory(), listen: '127.0.0.1:0', electionTimeoutMs: 50 },
    logger: { info: (line: string) => infos.push(line), warn: (line: string) => warnings.push(line) },
    onFailure: (error: Error) => stops.push(error.message),
  };
  const node = await startNode(options);
  const counts: number[] = [];
  try {
    for await (const { response } of node.client.commands(COMMANDS, PATIENT))
      counts.push(Number(Buffer.from(response)));
    if (expectsSnapshot) await eventually('a snapshot', () => infos.some((line) => line.includes('saved a snapshot')));
    await node.client.query('count', PATIENT);
  } catch (error) {
    // Of any other failure, the warnings tell.
    if (Object(error).code === 'outcome-unknown') await eventually('a stop', () => stops.length > 0);
  }
  await node.stop().catch(() => {});
  const firstWarnings = [...warnings];
  if (stops.length > 0) return { counts, stops, warnings: firstWarnings };
  const readCount = async () => {
    await using restarted = await startNode(options).catch((error) => void stops.push(getErrorMessage(error)));
    return restarted && Number(Buffer.from(await restarted.client.query('count', PATIENT)));
  };
  return { counts, stops, warnings: firstWarnings, readCount };
}

it.each(ROWS)('a plain machine whose %s %s ends with %s', async (method, _mistake, outcome, code) => {
  const expectsSnapshot = method !== 'snapshot' || outcome === 'right data';
  const { counts, stops, warnings, readCount } = await run(() => createMachine(method, code), expectsSnapshot);
  const isUnusable = outcome === 'a warning' && (method === 'query' || method === 'canGrow');
  const count = isUnusable ? undefined : await readCount?.();
  expect(stops).toEqual(outcome === 'a stop' ? [expect.stringContaining(method)] : []);
  expect(warnings.filter((line) => line.includes(`machine's ${method}`))).toHaveLength(outcome === 'a warning' ? 1 : 0);
  if (outcome === 'a stop' || isUnusable) return;
  expect(counts).toEqual(COMMANDS.map((_, index) => index + 1));
  expect(count).toBe(COMMANDS.length);
});

it('guards the methods that a subclass of the store overrides', async () => {
  class CountingStore extends KvMachine {
    readonly #counter = createCounter();
    override apply = () => this.#counter.apply() && this.#counter.state;
    override query = this.#counter.query;
    override restore = this.#counter.restore;
    override *snapshot() {
      yield this.#counter.snapshot();
    }
  }
  const { counts, readCount } = await run(() => new CountingStore(), true);
  expect(counts).toEqual(COMMANDS.map((_, index) => index + 1));
  expect(await readCount?.()).toBe(COMMANDS.length);
});
