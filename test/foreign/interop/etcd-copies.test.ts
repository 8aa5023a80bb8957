// Compares what the log commands claim about copies of a busy etcd with what etcd serves, and with what it acknowledged.
// A seed decides the writes and the damage, but etcd allocates pages at random. So an ordinary run checks stored copies,
// and only the long run records new ones. A failed test keeps its files, and the copy as a fixture.

import { cpSync, mkdtempSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { afterAll, expect, it, type TestContext } from 'vitest';
import { raft } from '../../e2e/commands/in-process.ts';
import { createEtcd } from '../../interop/etcd.ts';
import { Dice } from '../../support/fuzz-dice.ts';
import { seeds } from '../../support/scale.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';
import { countLevels, packTornCopy, salvageTornCopy } from '../support/torn-copy.ts';
import {
  type Copy,
  createCopy,
  fetchState,
  judgeCopy,
  type Kind,
  packCopy,
  unpackCopy,
  type Verdict,
  writeCopy,
} from './etcd-copies.ts';
import { getState, type Recording, recordHistories, restore, type Write } from './etcd-history.ts';
import { tearCopies } from './etcd-tearing.ts';

const FIXTURES = join(import.meta.dirname, '../fixtures/etcd-copies');

/** Seeds take these in turn. */
const KINDS = [
  ['none', 'bumped', 'member'],
  ['none', 'restored', 'file'],
  ['torn', 'whole', 'file'],
  ['torn', 'purged', 'member'],
  ['dropped write', 'purged', 'file'],
  ['dropped write', 'whole', 'member'],
  ['stale', 'purged', 'member'],
  ['emptied', 'purged', 'member'],
  ['no meta pages', 'restored', 'member'],
  ['stale', 'whole', 'member'],
  ['none', 'purged', 'member'],
  ['none', 'restored', 'member'],
  ['torn', 'whole', 'member'],
  ['torn', 'purged', 'file'],
  ['torn', 'restored', 'member'],
  ['torn', 'bumped', 'file'],
  ['dropped write', 'whole', 'file'],
  ['dropped write', 'purged', 'member'],
  ['dropped write', 'restored', 'member'],
  ['dropped write', 'bumped', 'member'],
  ['stale', 'restored', 'member'],
  ['stale', 'bumped', 'member'],
  ['emptied', 'whole', 'member'],
  ['emptied', 'restored', 'member'],
  ['no meta pages', 'purged', 'member'],
] as const;

const CASES = seeds(0, 100).map((seed): Kind & { seed: number } => {
  const [damage, origin, form] = KINDS[(seed - 1) % KINDS.length] ?? KINDS[0];
  return { seed, damage, origin, form };
});

const SHAPES = [
  { pageBytes: 4096, keyCount: 600, levels: 3 },
  { pageBytes: 1024, keyCount: 400, levels: 3 },
  { pageBytes: 1024, keyCount: 3600, levels: 4 },
] as const;

const DEEP_CASES = seeds(0, 3).map((seed) => ({ seed, ...(SHAPES[seed % SHAPES.length] ?? SHAPES[0]) }));

const TORN_COPIES_PER_SEED = 100;

interface Trial extends Copy {
  /** Holds the copy, under the name `copy`. */
  readonly cwd: string;
  readonly context: TestContext;
  readonly verdict: Verdict;
  /** The acknowledged writes that the copy would have without its damage. */
  readonly writes: readonly Write[];
}

/** This note is a claim, not a warning. */
const COVERAGE = /The files contain every change in revisions (.*?)\. .*\n/;

let recorded: Promise<Recording> | undefined;
const counts: Record<string, Record<string, number>> = {};

afterAll(() => {
  for (const [damage, outcomes] of Object.entries(counts))
    process.stdout.write(`${damage}: ${JSON.stringify(outcomes)}\n`);
});

it.for(readdirSync(FIXTURES))('stored copy %s', async (name, context) => {
  await checkCopy(unpackCopy(readFileSync(join(FIXTURES, name))), context);
});

it.for(CASES)('seed $seed: $form, history $origin, damage $damage', async ({ seed, ...kind }, context) => {
  // Without etcd, each test must skip itself before it awaits the shared recording.
  await createEtcd(context);
  recorded ??= recordHistories(context);
  await checkCopy(createCopy(kind, await recorded, new Dice(`copy ${seed}`)), context);
});

it.for(DEEP_CASES)('seed $seed: salvage of torn trees with $levels levels', async ({ seed, ...shape }, context) => {
  const faults: string[] = [];
  let tornCount = 0;
  for await (const copy of tearCopies(await createEtcd(context), shape, new Dice(`tearing ${seed}`))) {
    const { report, unreported: missing } = await salvageTornCopy(copy, temporaryDirectory());
    // A known limit: only the warning about later writes covers a key that changed after the last revision.
    const changed = new Set(copy.writes.flatMap(([key, revision]) => (revision > report.revision ? key : [])));
    const unreported = missing.filter(([key]) => !changed.has(key));
    const [isIntact, isDeep] = [copy.damage === 'none', countLevels(copy.database) >= shape.levels];
    // A torn copy may have lost its top levels.
    if (isIntact) expect(isDeep, 'the tree is deep').toBe(true);
    if (unreported.length > 0 || (isIntact && report.lostRanges.length > 0)) {
      const kept = join(mkdtempSync(join(tmpdir(), 'raft-etcd-copy-')), 'fixture.v8.br');
      writeFileSync(kept, packTornCopy(copy));
      faults.push(`damage "${copy.damage}", ${unreported.length} keys unreported: ${kept}`);
    }
    if (!isIntact && isDeep && ++tornCount === TORN_COPIES_PER_SEED) break;
  }
  expect(faults).toEqual([]);
});

async function checkCopy(copy: Copy, context: TestContext): Promise<void> {
  // A skip is thrown, and must not count as a failure below.
  await createEtcd(context);
  const cwd = temporaryDirectory();
  writeCopy(copy, join(cwd, 'copy'));
  writeFileSync(join(cwd, 'original.db'), copy.original.database);
  try {
    const verdict = await judgeCopy(copy, context);
    const writes = copy.history.writes.filter(
      ({ revision }) => copy.form === 'member' || revision <= copy.original.revision,
    );
    count(copy, verdict);
    expect(await findFaults({ ...copy, cwd, context, verdict, writes }), `etcd's verdict is "${verdict}"`).toEqual([]);
  } catch (cause) {
    const kept = mkdtempSync(join(tmpdir(), 'raft-etcd-copy-'));
    cpSync(cwd, kept, { recursive: true });
    writeFileSync(join(kept, 'writes.json'), JSON.stringify(copy.history.writes));
    writeFileSync(join(kept, 'fixture.v8.br'), packCopy(copy));
    throw new Error(`The files, the outputs and a fixture are in ${kept}.`, { cause });
  }
}

async function findFaults(trial: Trial): Promise<readonly string[]> {
  const { damage, verdict } = trial;
  if (damage === 'none') expect(verdict).toBe('sound');
  const { code } = await run(trial, ['verify', 'copy']);
  // The known limit: no command can warn of damage that leaves no trace.
  if (verdict === 'altered' && code === 0) {
    count(trial, 'of these, unnoticed');
    return [];
  }
  const faults = code === (verdict === 'sound' ? 0 : 65) ? [] : [`verify exits with ${code}`];
  for (const check of [checkState, checkSalvage, checkBlame, checkStats, checkDiff, checkUndelete])
    faults.push(...(await check(trial)).slice(0, 5));
  return faults;
}

function count({ damage }: Kind, outcome: string): void {
  counts[damage] = { ...counts[damage], [outcome]: (counts[damage]?.[outcome] ?? 0) + 1 };
}

/** Runs a log command. Its answer is certain unless it refuses or warns, and a sound copy allows no such excuse. */
async function run<Rows extends unknown[]>({ cwd, verdict }: Trial, args: readonly string[]) {
  const { code, stdout, stderr } = await raft(['log', ...args, '--json'], { cwd });
  writeFileSync(join(cwd, `${args[0]}.out`), `$ raft log ${args.join(' ')} --json\n${stderr}${stdout}`);
  const mayRefuse = verdict !== 'sound' || args[0] === 'verify';
  expect(mayRefuse ? [0, 3, 65, 78] : [0, 3], `${args[0]}: ${stdout.slice(0, 1000)}${stderr}`).toContain(code);
  const rows = stdout.split('\n').flatMap((line) => (line === '' ? [] : JSON.parse(line)));
  const isCertain = verdict === 'sound' || ((code === 0 || code === 3) && stderr.replace(COVERAGE, '') === '');
  return { code, stderr, isCertain, rows: rows.filter((row) => row.error === undefined) as Rows };
}

function listDifferences(one: ReadonlyMap<string, Write>, other: ReadonlyMap<string, Write>): readonly string[] {
  return [...new Set([...one.keys(), ...other.keys()])].filter(
    (key) => !isDeepStrictEqual(one.get(key), other.get(key)),
  );
}

async function checkState(trial: Trial): Promise<readonly string[]> {
  const { isCertain, rows } = await run<Write[]>(trial, ['state', 'copy']);
  if (!isCertain) return [];
  const shown = getState(rows.slice(1).map(({ key, value, revision }) => ({ key, value, revision })));
  return listDifferences(shown, getState(trial.writes)).map((key) => `state is wrong about ${key}`);
}

async function checkSalvage(trial: Trial): Promise<readonly string[]> {
  type Summary = { revision: number; complete: boolean; warnings: string[] };
  type Doubt = { key?: string; first?: number; last?: number | null };
  const args = ['salvage', 'copy', '--output', 'rescued.db', '--without-users'];
  const { code, rows } = await run<[Summary, ...Doubt[]]>(trial, args);
  if (code !== (rows[0]?.complete === false ? 65 : 0)) return [`salvage exits with ${code}`];
  const [{ revision, complete, warnings }, ...doubts] = rows;
  const etcd = await createEtcd(trial.context);
  await restore(etcd, readFileSync(join(trial.cwd, 'rescued.db')));
  await etcd.start();
  const served = await fetchState(etcd);
  await etcd.stop('SIGKILL');
  // A damaged file may end before or after its original. A log shows where the history ends.
  const isEndKnown = trial.form === 'member' || trial.damage === 'none';
  const expected = isEndKnown ? getState(trial.writes) : getState(trial.history.writes, revision);
  const faults = trial.damage === 'none' && !complete ? ['salvage doubts an undamaged copy'] : [];
  for (const key of listDifferences(served, expected)) {
    const [got, want] = [served.get(key)?.revision, expected.get(key)?.revision];
    const isLost = ({ first = Infinity, last }: Doubt) => want !== undefined && first <= want && want <= (last ?? want);
    if (!complete && doubts.some((doubt) => doubt.key === key || (got === undefined && isLost(doubt)))) continue;
    // The other known limit: a value continues on a page from another moment.
    const isTornValue = got === want && !trial.database.includes(expected.get(key)?.value ?? '');
    if (isTornValue && warnings.some((warning) => warning.includes('no checksum'))) count(trial, 'torn values');
    else faults.push(`salvage has ${key} at revision ${got ?? 'none'}, in place of ${want ?? 'none'}`);
  }
  return faults;
}

/** Returns the writes that a command must know of, by its own note. A range begins with a state, not with a change. */
function listCoveredWrites({ writes }: Trial, stderr: string): readonly Write[] {
  const ranges = [...(COVERAGE.exec(stderr)?.[1] ?? '1 and later').matchAll(/(\d+) (?:to (\d+)|and later)/g)];
  return writes.filter(({ revision }) =>
    ranges.some(([, first, last = revision]) => Number(first) < revision && revision <= Number(last)),
  );
}

async function checkBlame(trial: Trial): Promise<readonly string[]> {
  const key = trial.writes.at(-1)?.key ?? '';
  const { isCertain, stderr, rows } = await run<{ change: string; after: string | null }[]>(trial, [
    'blame',
    key,
    'copy',
  ]);
  if (!isCertain) return [];
  const invented = rows.filter(
    ({ change, after }) =>
      after !== null && !change.includes(', if ') && !trial.writes.some(({ value }) => value === after),
  );
  const omitted = listCoveredWrites(trial, stderr).filter(
    (write) => write.key === key && !rows.some(({ after }) => after === (write.value ?? null)),
  );
  return [
    ...invented.map(({ after }) => `blame shows ${after?.slice(0, 8)}, which ${key} never had`),
    ...omitted.map(({ revision }) => `blame omits revision ${revision} of ${key}`),
  ];
}

async function checkStats(trial: Trial): Promise<readonly string[]> {
  type Space = { isExact: boolean; contents?: { keys: { name: string; currentBytes: number }[] } };
  const { isCertain, rows } = await run<{ space: Space | null }[]>(trial, ['stats', 'copy']);
  const space = rows[0]?.space;
  if (!isCertain || !space?.isExact) return [];
  if (trial.verdict !== 'sound' && !trial.database.equals(trial.original.database))
    return ['stats calls the sizes in a damaged database exact'];
  const stored = getState(trial.writes, trial.original.revision);
  const wrong = (space.contents?.keys ?? []).filter(({ name, currentBytes }) => stored.has(name) !== currentBytes > 0);
  return wrong.map(({ name }) => `stats is wrong about ${name}`);
}

async function checkDiff(trial: Trial): Promise<readonly string[]> {
  const { database, revision } = trial.first;
  writeFileSync(join(trial.cwd, 'first.db'), database);
  const { isCertain, rows } = await run<{ key?: string }[]>(trial, ['diff', '--keys', 'first.db', 'copy']);
  const shown = new Set(rows.flatMap(({ key }) => key ?? []));
  const changed = new Set(listDifferences(getState(trial.history.writes, revision), getState(trial.writes)));
  return !isCertain || isDeepStrictEqual(shown, changed)
    ? []
    : [`diff lists ${shown.size} keys, and ${changed.size} changed`];
}

async function checkUndelete(trial: Trial): Promise<readonly string[]> {
  type Row = { key?: string; existsAgain?: boolean; mayNeverHaveExisted?: true };
  const { isCertain, stderr, rows } = await run<Row[]>(trial, ['undelete', 'copy']);
  if (!isCertain) return [];
  const state = getState(trial.writes);
  const deleted = new Set(trial.writes.flatMap(({ key, value }) => (value === undefined ? key : [])));
  const wrong = rows.filter(
    ({ key, existsAgain, mayNeverHaveExisted }) =>
      key !== undefined && (!(deleted.has(key) || mayNeverHaveExisted) || existsAgain !== state.has(key)),
  );
  const omitted = listCoveredWrites(trial, stderr).filter(
    ({ key }) => !state.has(key) && !rows.some((row) => row.key === key),
  );
  return [...wrong, ...omitted].map(({ key }) => `undelete is wrong about ${key}`);
}
