/** CPU time of the store's operations at their limits and at a tenth of them, beside another checkout if given. */
import { resolve } from 'node:path';
import { fileURLToPath, pathToFileURL } from 'node:url';
import { parseArgs } from 'node:util';
import { computeMedian, parseCount, printHeader, printRow } from './support/rounds.ts';
import { OPERATIONS, type Operation, type Store } from './support/store-operations.ts';

const GROWTH_MAX = 20;
const SLOWDOWN_MAX = 1.5;
const WARM_UP_ROUNDS = 2;

async function loadStore(checkout: string): Promise<() => Store> {
  const load = (path: string) => import(pathToFileURL(resolve(checkout, 'src', path)).href);
  const { KvMachine } = await load('machines/kv/kv-machine.ts');
  const { SessionMachine } = await load('raft/sessions/session-machine.ts');
  return () => {
    const kv = new KvMachine();
    return { kv, machine: new SessionMachine(kv), index: 0 };
  };
}

/** Returns the mean over several stores. Every size does the same total work, and so meets as many garbage collections. */
function measureCpuMs(createStore: () => Store, [, limit, ...steps]: Operation, divisor: number): number {
  const stores = Array.from({ length: divisor * Math.ceil(5_000 / limit) }, createStore);
  let cpuMs = 0;
  for (const step of steps) {
    const runs = stores.map((store) => step(store, Math.round(limit / divisor)));
    const start = process.cpuUsage();
    for (const run of runs) run();
    const { user, system } = process.cpuUsage(start);
    cpuMs = (user + system) / 1000;
  }
  return cpuMs / stores.length;
}

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: { rounds: { type: 'string' }, only: { type: 'string' } },
});
const rounds = parseCount('--rounds', values.rounds ?? '15');
const operations = OPERATIONS.filter(([name]) => name.includes(values.only ?? ''));
if (operations.length === 0) throw new Error(`No operation has "${values.only}" in its name.`);
const checkouts = await Promise.all(
  [fileURLToPath(new URL('..', import.meta.url)), ...positionals.slice(0, 1)].map(loadStore),
);

const otherTitles = checkouts.length > 1 ? ['tenth ÷ other', 'limit ÷ other'] : [];
printHeader(['', 'limit', 'tenth, ms', 'limit, ms', 'limit ÷ tenth', ...otherTitles]);
for (const operation of operations) {
  const series = checkouts.flatMap((create) =>
    [10, 1].map((divisor) => ({ create, divisor, samples: [] as number[] })),
  );
  for (let round = 0; round < WARM_UP_ROUNDS + rounds; round++)
    for (const { create, divisor, samples } of round % 2 === 0 ? series : series.toReversed())
      samples.push(measureCpuMs(create, operation, divisor));
  const [tenth = 0, full = 0, ...other] = series.map(({ samples }) => computeMedian(samples.slice(WARM_UP_ROUNDS)));
  const slowdowns = other.map((ms, i) => (i === 0 ? tenth : full) / ms);
  const isTooSlow = full / tenth > GROWTH_MAX || slowdowns.some((ratio) => ratio > SLOWDOWN_MAX);
  if (isTooSlow) process.exitCode = 1;
  const [name, limit] = operation;
  printRow([
    isTooSlow ? `${name} (TOO SLOW)` : name,
    limit,
    ...[tenth, full, full / tenth, ...slowdowns].map((figure) => figure.toFixed(2)),
  ]);
}
