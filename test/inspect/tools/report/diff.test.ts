import { describe, expect, it } from 'vitest';
import { renderDiffEntry } from '../../../../src/cli/log/diff-lines.ts';
import { locateLog } from '../../../../src/inspect/log/locate.ts';
import type { NamedLog } from '../../../../src/inspect/log/log-cursor.ts';
import { type DiffEntry, type DiffSummary, diffLogs } from '../../../../src/inspect/tools/report/diff.ts';
import { concatBytes } from '../../../../src/lib/bytes.ts';
import { encodeFrames } from '../../../../src/logfmt/frame.ts';
import { encodeCommitHint } from '../../../../src/logfmt/records.ts';
import { logIndex } from '../../../../src/raft/model/brands.ts';
import { renderDiffSummary } from '../../../support/piped.ts';
import { type Content, entriesOf, NOOP } from '../../entries.ts';
import { segmentName, TempDir } from '../../temp-dir.ts';

/** A log as text: `1 1 2` are three entries of these terms. Each command contains its index and term. */
function log(terms: string, first = 1): Uint8Array {
  const entries = terms
    .split(' ')
    .filter((word) => word !== '')
    .map((word, i): readonly [number, Content] => [Number(word), `put k ${first + i}.${word}`]);
  return encodeFrames(entriesOf(entries, first));
}

interface Found {
  readonly entries: readonly DiffEntry[];
  readonly summary: DiffSummary;
}

/** Compares log files that are called a, b, c and so on. */
async function compare(...files: readonly Uint8Array[]): Promise<Found> {
  await using dir = await TempDir.make();
  const logs: NamedLog[] = [];
  for (const [i, bytes] of files.entries()) {
    const name = 'abcdefg'.charAt(i);
    logs.push({ name, location: await locateLog(await dir.write(name, bytes)), writerStatus: 'none' });
  }
  return await collectDiff(logs);
}

/** Compares the logs of data directories; each has the index up to which it is known to be committed. */
async function compareNodes(
  nodes: Readonly<Record<string, readonly [log: Uint8Array, committed: number]>>,
): Promise<Found> {
  await using dir = await TempDir.make();
  const logs: NamedLog[] = [];
  for (const [name, [bytes, committed]] of Object.entries(nodes)) {
    await dir.write(`${name}/${segmentName(1)}`, bytes);
    await dir.write(`${name}/commit`, encodeCommitHint(logIndex(committed)));
    logs.push({ name, location: await locateLog(`${dir.path}/${name}`), writerStatus: 'none' });
  }
  return await collectDiff(logs);
}

async function collectDiff(logs: readonly NamedLog[]): Promise<Found> {
  const entries: DiffEntry[] = [];
  const comparison = diffLogs(logs);
  let step = await comparison.next();
  for (; step.done !== true; step = await comparison.next()) entries.push(step.value);
  return { entries, summary: step.value };
}

function ranges({ summary }: Found): readonly string[] {
  return summary.ranges.map(({ from, to, term, logs }) => `${from}-${to} t${term} ${logs.join('')}`);
}

describe('a comparison of logs', () => {
  it('finds no difference between equal logs', async () => {
    const found = await compare(log('1 1 2'), log('1 1 2'), log('1 1 2'));
    expect(found.entries).toEqual([]);
    expect(found.summary).toMatchObject({
      divergeAt: null,
      agreeThrough: '3',
      conflicts: 0,
      ranges: [],
      logs: [{ log: 'a', first: '1', last: '3', entries: 3, problems: 0, committedThrough: '0' }, {}, {}],
    });
    expect(renderDiffSummary(found.summary)).toContain('\nThe logs agree.\n');
  });

  it('does not claim that damaged logs agree', async () => {
    const noLogs = await compare(Buffer.from('# A text\n'), Buffer.from('{"name":"another text"}\n'));
    expect(renderDiffSummary(noLogs.summary)).toContain('No log has any entries.');
    expect(renderDiffSummary(noLogs.summary)).toContain('no entries, 1 damaged range\n');
    const damaged = Uint8Array.from(log('1 1 2'));
    damaged[damaged.length - 1] = (damaged[damaged.length - 1] ?? 0) ^ 1;
    const found = await compare(damaged, damaged);
    expect(renderDiffSummary(found.summary)).toContain('The readable parts of the logs agree.');
  });

  it('shows which logs hold which entries from the first difference on (figure 7)', async () => {
    const found = await compare(
      log('1 1 1 4 4 5 5 6 6 6'),
      log('1 1 1 4 4 5 5 6 6'),
      log('1 1 1 4'),
      log('1 1 1 4 4 5 5 6 6 6 6'),
      log('1 1 1 4 4 5 5 6 6 6 7 7'),
      log('1 1 1 4 4 4 4'),
      log('1 1 1 2 2 2 3 3 3 3 3'),
    );
    expect(found.summary).toMatchObject({ divergeAt: '4', agreeThrough: '3' });
    expect(ranges(found)).toEqual([
      '4-4 t4 abcdef',
      '4-6 t2 g',
      '5-5 t4 abdef',
      '6-7 t5 abde',
      '6-7 t4 f',
      '7-11 t3 g',
      '8-9 t6 abde',
      '10-10 t6 ade',
      '11-11 t6 d',
      '11-12 t7 e',
    ]);
    expect(found.entries[0]).toMatchObject({ index: '4', ended: [], unreadable: [], isConflict: false });
    expect(found.entries.at(-1)).toMatchObject({ index: '12', ended: ['a', 'b', 'c', 'd', 'f', 'g'] });
  });

  it('says how each log relates to the newest one', async () => {
    const { summary } = await compareNodes({
      newest: [log('1 1 2 2 4'), 4],
      equal: [log('1 2 2 4', 2), 0],
      behind: [log('1 1 2'), 0],
      behindToo: [log('1 1 2'), 0],
      deposed: [log('1 1 2 3 3 3'), 0],
      early: [log('1'), 0],
      empty: [log(''), 0],
    });
    expect(renderDiffSummary(summary).split('\n').slice(-4)).toEqual([
      'newest, equal: most up to date (index 5)',
      'behind, behindToo: matches up to 3, 2 entries behind',
      'deposed: matches up to 3; entries 4 to 6 are from a deposed leader (term 3), and others were committed instead',
      'early: matches up to 1, 4 entries behind',
    ]);
  });

  it('lists what a shorter log lacks', async () => {
    const found = await compare(log('1 1'), log('1 1 1'), log('1 1 1'));
    expect(found.summary).toMatchObject({ divergeAt: '3', agreeThrough: '2' });
    expect(ranges(found)).toEqual(['3-3 t1 bc']);
  });

  it('does not count a later beginning as a difference', async () => {
    const found = await compare(log('1 1 2 2'), log('2 2', 3), log('1 2 2', 2));
    expect(found.summary).toMatchObject({ divergeAt: null, agreeThrough: '4' });
    const apart = await compare(log('1 1 2 2 3'), log('2 2', 3), log('1 2 2 4', 2));
    expect(apart.summary).toMatchObject({ divergeAt: '5', agreeThrough: '4' });
  });

  it('calls a gap between two logs no difference', async () => {
    const found = await compare(log('1 1'), log('2 2', 5));
    expect(found.summary).toMatchObject({ divergeAt: '5', agreeThrough: null, conflicts: 0 });
    expect(renderDiffSummary(found.summary)).toContain(
      '\nNo conflicts found, but the logs have no entry in common. None has 3 to 4:\n  5 to 6  term 2  b\n',
    );
    const apart = await compare(log('1 1'), log('2 2'), log('2', 5));
    expect(renderDiffSummary(apart.summary)).toContain('The logs diverge at index 1:');
  });

  it('names the logs that cannot be read at an index', async () => {
    const damaged = log('1 1 2 2');
    damaged[(damaged.length / 4) * 2 + 30] = 0;
    const found = await compare(log('1 1 2 2'), log('1 1'), damaged);
    expect(ranges(found)).toEqual(['3-3 t2 a', '4-4 t2 ac']);
    expect(found.entries[0]).toMatchObject({ ended: ['b'], unreadable: ['c'] });
    expect(renderDiffSummary(found.summary)).toContain('  3  term 2  a  (not readable in c)\n');
  });

  it('shows which of two versions is committed', async () => {
    const found = await compareNodes({ one: [log('1 1 2 2'), 3], two: [log('1 1 3 3'), 2] });
    expect(found.summary).toMatchObject({
      conflicts: 0,
      logs: [{ committedThrough: '3' }, { committedThrough: '2' }],
      ranges: [
        { from: '3', to: '4', term: '2', committedThrough: '3' },
        { from: '3', to: '4', term: '3', committedThrough: null },
      ],
    });
    expect(renderDiffSummary(found.summary).split('\n').slice(3)).toEqual([
      'The logs agree up to index 2. They diverge at 3:',
      '  3 to 4  term 2  one  committed up to 3',
      '  3 to 4  term 3  two',
      '',
      'Entries up to 3 are committed. The logs do not show whether later ones are.',
      'one: most up to date (index 4)',
      'two: matches up to 2; entries 3 to 4 are from a deposed leader (term 3), and others were committed instead',
    ]);
  });

  it('reports different committed entries at one index as a conflict', async () => {
    const found = await compareNodes({ one: [log('1 1 2'), 3], two: [log('1 1 3'), 3] });
    expect(found.summary).toMatchObject({ conflicts: 1 });
    expect(renderDiffSummary(found.summary)).toContain('!! The logs conflict at 1 index:');
  });

  it('reports different entries of one index and term as a conflict', async () => {
    const other = encodeFrames(
      entriesOf([
        [1, 'put k 1.1'],
        [1, NOOP],
      ]),
    );
    const found = await compare(log('1 1'), other);
    expect(found.summary).toMatchObject({ conflicts: 1, divergeAt: '2' });
    expect(found.entries[0]).toMatchObject({ isConflict: true });
  });

  it('calls no entry committed from an index on that a log holds twice', async () => {
    const twice = concatBytes([log('1 1 1 1'), log('2 2 2', 3)]);
    const found = await compareNodes({ one: [twice, 5], two: [log('1 1 2'), 0] });
    expect(found.summary.logs).toMatchObject([{ committedThrough: '2', problems: 1 }, {}]);
    expect(found.summary.ranges.map(({ committedThrough }) => committedThrough)).toEqual([null, null, null]);
  });

  it('prints the entries in full', async () => {
    const { entries } = await compare(log('1 1'), log('1 2'), log('1'));
    expect(entries.map((entry) => renderDiffEntry(entry))).toEqual([
      ['index 2', '  term 1  a: put k 2.1', '  term 2  b: put k 2.2', '  not in  c'].join('\n'),
    ]);
  });
});
