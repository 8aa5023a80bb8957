import { copyFile, readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { encodeFrames } from '../../../src/logfmt/frame.ts';
import { entriesOf } from '../../inspect/entries.ts';
import { fixturePath } from '../../logfmt/logs.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';
import { jsonLines, raft } from './runner.ts';

// log-document.test.ts checks what most of these commands print for people.

const MIXED = fixturePath('seed-log/mixed.log');
const TORN = fixturePath('damaged-log/torn-tail.log');
const DAMAGED = fixturePath('damaged-log/two-bitflips.log');

describe('raft log verify', () => {
  it('ends with 0 on a log on which a node starts, also if it mends the end', async () => {
    const [whole, torn] = await Promise.all([raft(['log', 'verify', MIXED]), raft(['log', 'verify', TORN, '--json'])]);

    expect([whole.code, torn.code]).toEqual([0, 0]);
    expect(whole.stdout).toMatch(/: ok, \d+ entries/);
    expect(JSON.parse(torn.stdout)).toMatchObject({
      ok: true,
      problems: [{ problem: 'torn-tail', fatal: false }],
    });
  });

  it('ends with 65 on a log on which a node refuses to start, and names the place', async () => {
    const [plain, json] = await Promise.all([
      raft(['log', 'verify', DAMAGED]),
      raft(['log', 'verify', DAMAGED, '--json']),
    ]);

    expect([plain.code, json.code]).toEqual([65, 65]);
    expect(plain.stdout).toContain('checksum-mismatch at offset 8850');
    expect(plain.stdout.endsWith(`\nraft log repair ${DAMAGED}\n  # shows what can be done\n`)).toBe(true);
    expect(JSON.parse(json.stdout)).toMatchObject({
      file: DAMAGED,
      bytes: 101793,
      entries: 400,
      first: { index: '1', term: '1' },
      ok: false,
      problems: [{ problem: 'checksum-mismatch', offset: 8850, fatal: true }, { problem: 'checksum-mismatch' }],
    });
  });
});

describe('raft log dump and inspect', () => {
  it('give the entries as they were written, uint64 values exact', async () => {
    for (const name of ['mixed', 'uint64-extremes']) {
      const { stdout } = await raft(['log', 'dump', fixturePath(`seed-log/${name}.log`)]);
      const written = jsonLines(await readFile(fixturePath(`seed-log/${name}.ndjson`), 'utf8'));
      const entries = jsonLines(stdout).filter((row) => !isDamage(row));

      expect(entries).toHaveLength(written.length);
      expect(entries).toMatchObject(written);
    }
  });

  it('show one line for each entry under a heading, without colours in a pipe', async () => {
    const { stdout } = await raft(['log', 'inspect', fixturePath('seed-log/cluster-node1.log')]);
    const [heading, ...rows] = stdout.trimEnd().split('\n');

    expect(heading?.trim().split(/ +/)).toEqual(['offset', 'index', 'term', 'time', 'size', 'kind', 'command']);
    expect(rows[0]).toMatch(/^ +0 +1 +1 +14 +command +SET key1 node0$/);
    expect(stdout).not.toContain('\u001b');
  });

  it('show damage in its place, and say how many entries match beside the output', async () => {
    const log = fixturePath('damaged-log/bitflip-command.log');
    const { code, stdout, stderr } = await raft(['log', 'dump', log, '--where', 'size > 1000000']);

    expect({ code, stderr }).toEqual({ code: 0, stderr: '0 of 401 entries match.\n' });
    expect(jsonLines(stdout)).toMatchObject([{ problem: 'checksum-mismatch', offset: expect.any(Number) }]);
  });

  it('end with 2 if a condition is not understood, and point at the place', async () => {
    const [plain, json] = await Promise.all([
      raft(['log', 'dump', MIXED, '--where', 'index = 5']),
      raft(['log', 'inspect', MIXED, '--where', 'index = 5', '--json']),
    ]);

    expect([plain.code, json.code]).toEqual([2, 2]);
    expect(plain.stderr).toContain('at character 7');
    expect(plain.stderr).toContain('\n  index = 5\n        ^\n');
    expect(JSON.parse(json.stdout)).toMatchObject({ error: { code: 'usage' } });
  });
});

describe('raft log stats and diff', () => {
  it('give JSON to whoever asks for it', async () => {
    const [stats, diff] = await Promise.all([
      raft(['log', 'stats', MIXED, '--from', '400', '--json']),
      raft(['log', 'diff', MIXED, TORN, '--entries', '--json']),
    ]);

    expect([stats.code, diff.code]).toEqual([0, 0]);
    expect(JSON.parse(stats.stdout)).toMatchObject({
      entries: 3,
      first: { index: '400' },
      last: { index: '402' },
    });
    expect(jsonLines(diff.stdout)).toMatchObject([
      { type: 'entry', index: '402', ended: [TORN] },
      { type: 'summary', agreeThrough: '401', divergeAt: '402' },
    ]);
  });
});

describe('raft log repair', () => {
  it('changes nothing before it is told to; then it takes what is missing from another log', async () => {
    const path = join(temporaryDirectory(), 'x.log');
    await copyFile(DAMAGED, path);
    const damaged = await readFile(path);

    const plan = await raft(['log', 'repair', path, '--json']);
    expect(plan.code).toBe(0);
    expect(jsonLines(plan.stdout)[0]).toMatchObject({ type: 'plan', verdict: 'repairable' });
    expect((await readFile(path)).equals(damaged)).toBe(true);

    const repair = await raft(['log', 'repair', path, '--from', MIXED, '--apply']);
    expect(repair).toMatchObject({ code: 0, stdout: expect.stringContaining('The log is repaired') });
    expect((await readFile(path)).equals(await readFile(MIXED))).toBe(true);
    expect((await readFile(`${path}.damaged-1`)).equals(damaged)).toBe(true);
  });
});

describe('the key-value state of a log', () => {
  it('is shown after an entry, searched for a condition, and exported', async () => {
    const directory = temporaryDirectory();
    const [log, table] = [join(directory, 'kv.log'), join(directory, 'out.csv')];
    const commands = ['put a 1', 'put b 2', 'put a 3', 'delete b'].map((text) => [1, text] as const);
    await writeFile(log, encodeFrames(entriesOf(commands)));

    const [plain, json, beyond, found, none, exported] = await Promise.all([
      raft(['log', 'state', log, '--at', '2']),
      raft(['log', 'state', log, '--json']),
      raft(['log', 'state', log, '--at', '5']),
      raft(['log', 'bisect', log, '--when', 'state["a"] == "3"']),
      raft(['log', 'bisect', log, '--when', 'size(state) > 2']),
      raft(['log', 'export', log, '--format', 'csv', '--output', table]),
    ]);
    const again = await raft(['log', 'export', log, '--format', 'csv', '--output', table]);

    expect([plain.code, json.code, beyond.code]).toEqual([0, 0, 2]);
    expect(plain.stdout).toBe('2 keys as of index 2 (term 1):\na = 1  (index 1)\nb = 2  (index 2)\n');
    expect(jsonLines(json.stdout)).toEqual([
      { type: 'state', index: '4', term: '1', keys: 1, items: 1, committedThrough: '0' },
      { type: 'item', key: 'a', value: '3', index: 3 },
    ]);
    expect([found.code, none.code]).toEqual([0, 3]);
    expect(found.stdout).toMatch(/put +"a" = "3"\n"a": "1" -> "3"\n/);
    expect(none.stderr).toContain('The condition is never true, up to index 4.');
    expect([exported.code, again.code]).toEqual([0, 73]);
    expect((await readFile(table, 'utf8')).split('\n')).toHaveLength(6);
  });
});

describe('a time', () => {
  const AFTER_MIDNIGHT = `data:text/javascript,Date.now=()=>${Date.parse('2026-12-22T00:30Z')}`;

  it('selects entries, and ends the state of a log', async () => {
    const log = join(temporaryDirectory(), 'kv.log');
    const put = (sequence: number, time: string) => {
      const text = `put a ${sequence}`;
      return [1, { session: 1, sequence, text, timeMs: Date.parse(time) }] as const;
    };
    const entries = entriesOf([put(1, '2026-12-21T14:05:00Z'), put(2, '2026-12-21T14:06:00Z')]);
    await writeFile(log, encodeFrames(entries));

    const [dump, state, unknown, future] = await Promise.all([
      raft(['log', 'dump', log, '--since', '2026-12-21 14:05:30']),
      raft(['log', 'state', log, '--at', '2026-12-21T15:05:30+01:00']),
      raft(['log', 'state', log, '--at', 'noon']),
      raft(['log', 'state', log, '--at', '20:36'], { env: { TZ: 'UTC', NODE_OPTIONS: `--import=${AFTER_MIDNIGHT}` } }),
    ]);

    expect(future).toMatchObject({ code: 0, stdout: expect.stringContaining('a = 2') });
    expect(future.stderr).toContain('2026-12-22 20:36:00 UTC is in the future.');
    expect(future.stderr).toContain(`raft log state ${log} --at 'yesterday 20:36'`);
    expect(jsonLines(dump.stdout)).toMatchObject([{ index: '2', time: '2026-12-21T14:06:00.000Z' }]);
    expect(state.stdout).toBe('1 key as of index 1 (term 1):\na = 1  (index 1)\n');
    expect(unknown).toMatchObject({
      code: 2,
      stderr: expect.stringContaining('Expected an index or a time'),
    });
  });
});

describe('raft log blame', () => {
  it('shows who changed a key, and ends with 3 if nobody did', async () => {
    const log = join(temporaryDirectory(), 'kv.log');
    const commands = ['put a 1', 'put b 2', 'delete a'].map((text) => [1, text] as const);
    await writeFile(log, encodeFrames(entriesOf(commands)));

    const [changed, json, unchanged, nowhere] = await Promise.all([
      raft(['log', 'blame', 'a', log]),
      raft(['log', 'blame', 'a', log, '--json']),
      raft(['log', 'blame', 'c', log]),
      raft(['log', 'blame', 'a'], { cwd: temporaryDirectory() }),
    ]);

    expect([changed.code, json.code, unchanged.code, nowhere.code]).toEqual([0, 0, 3, 66]);
    expect(changed.stdout.split('\n')).toHaveLength(4);
    expect(jsonLines(json.stdout)).toMatchObject([
      { index: '1', op: 'put', before: null, after: '1' },
      { index: '3', op: 'delete', before: '1', after: null },
    ]);
    expect(unchanged.stderr).toContain(`No entry of ${log} changed the key "c".`);
  });
});

function isDamage(row: unknown): boolean {
  return typeof row === 'object' && row !== null && 'problem' in row;
}

it('a CSV export escapes formulas, unless the exact cells are requested', async () => {
  const log = join(temporaryDirectory(), 'kv.log');
  const [formulas, others] = [
    ['=1+1', '+A1', '@A1', '-1+2'],
    ['-5', '-1.5e-3', 'a=b'],
  ];
  await writeFile(
    log,
    encodeFrames(entriesOf([...formulas, ...others].map((value) => [1, `put k ${value}`] as const))),
  );
  const exportValues = async (...flags: string[]) => {
    const { stdout, stderr } = await raft(['log', 'export', log, '--format', 'csv', ...flags]);
    return { values: stdout.match(/(?<=,put,k,)[^,]+/g), stderr };
  };

  const escaped = { values: [...formulas.map((value) => `'${value}`), ...others], stderr: '' };
  expect(await Promise.all([exportValues(), exportValues('--escape-formulas')])).toEqual([escaped, escaped]);
  expect(await exportValues('--no-escape-formulas')).toEqual({ values: [...formulas, ...others], stderr: '' });
});
