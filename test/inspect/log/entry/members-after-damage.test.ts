import { expect, it } from 'vitest';
import { MemberHistory } from '../../../../src/inspect/log/entry/members.ts';
import { inspectLog } from '../../../../src/inspect/log/entry/output-rows.ts';
import { SecretMasker } from '../../../../src/inspect/log/entry/secrets.ts';
import { LogIndexer } from '../../../../src/inspect/log/index/log-indexer.ts';
import { readRowContents } from '../../../../src/inspect/log/index/row-content.ts';
import { locateLog } from '../../../../src/inspect/log/locate.ts';
import { encodeFrame, FRAME_FIELD_OFFSETS } from '../../../../src/logfmt/frame.ts';
import { type Content, entriesOf, NOOP } from '../../entries.ts';
import { collect, TempDir } from '../../temp-dir.ts';

const VOTERS = ['1', '2', '3'];
const CHANGE = 'add 4 as a learner';
const LIST = '3 voters: 1, 2, 3; 1 learner: 4';
const OTHER_LEARNER = { voters: VOTERS, learners: ['4', '5'] };

type Damage = (frame: Uint8Array) => Uint8Array;

const flipByte = (offset: number) => (frame: Uint8Array) => frame.with(offset, (frame[offset] ?? 0) ^ 1);
const flipCommand = flipByte(FRAME_FIELD_OFFSETS.command);
const keep: Damage = (frame) => frame;

it.each<[string, string, readonly (readonly [Content, Damage])[]]>([
  [
    'a short entry',
    CHANGE,
    [
      [NOOP, keep],
      ['put a 1', flipCommand],
    ],
  ],
  [
    'two short entries, one of them the first',
    CHANGE,
    [
      [NOOP, flipCommand],
      ['a', keep],
      ['b', flipCommand],
    ],
  ],
  [
    'an entry as long as a configuration',
    LIST,
    [
      [NOOP, keep],
      ['x'.repeat(300), flipCommand],
    ],
  ],
  [
    'a configuration and then a short entry',
    LIST,
    [
      [OTHER_LEARNER, flipCommand],
      ['a', keep],
      ['b', flipCommand],
    ],
  ],
  [
    'a configuration that has lost bytes',
    LIST,
    [
      [NOOP, keep],
      [OTHER_LEARNER, (frame) => frame.subarray(0, 40)],
    ],
  ],
  [
    'a short entry before a missing one',
    LIST,
    [
      ['a', flipCommand],
      [OTHER_LEARNER, () => new Uint8Array()],
    ],
  ],
  [
    'a short entry after a missing one',
    LIST,
    [
      [OTHER_LEARNER, () => new Uint8Array()],
      ['a', keep],
      ['b', flipCommand],
    ],
  ],
])('after damage to %s, a new learner reads "%s"', async (_, expected, earlier) => {
  await using dir = await TempDir.make();
  const contents = [...earlier.map(([content]) => content), { voters: VOTERS, learners: ['4'] }];
  const entries = entriesOf(contents.map((content) => [1, content]));
  const frames = entries.map((entry, i) => (earlier[i]?.[1] ?? keep)(encodeFrame(entry)));
  const location = await locateLog(await dir.write('00000000000000000001.log', Buffer.concat(frames)));

  const table = await collect(inspectLog(location, { members: new MemberHistory() }));
  const indexer = new LogIndexer(location);
  await indexer.update();
  const { rows } = indexer;
  const screen = await readRowContents([rows.getRow(rows.rowCount - 1)], new SecretMasker(false), 100, rows.members);

  expect([table.at(-1), ...screen]).toMatchObject([{ preview: expected }, { preview: expected }]);
});

it('does not count a torn last entry, which the node writes again', async () => {
  await using dir = await TempDir.make();
  const frames = entriesOf([
    [1, NOOP],
    [1, 'a'],
    [1, 'b'],
  ]).map(encodeFrame);
  const torn = frames.slice(0, 2).map((frame, i) => (i === 1 ? flipCommand(frame) : frame));
  const indexer = new LogIndexer(await locateLog(await dir.write('one.log', Buffer.concat(torn))));
  await indexer.update();

  await dir.write('one.log', Buffer.concat(frames));
  await indexer.update();

  expect(indexer.rows).toMatchObject({ entryCount: 3, members: { hasRepeatedIndex: false } });
});

it('measures a damaged entry against the old voters of a joint configuration', () => {
  const joint = { oldVoters: ['1'], voters: ['1', '2', '3', '4', '5', '6', '7'] };
  const members = new MemberHistory();
  for (const entry of entriesOf([NOOP, { voters: ['1'] }, joint].map((content) => [1, content]))) {
    const damage = { kind: 'checksum-mismatch', offset: 0, detail: '', fatal: true, isOneFrame: true } as const;
    if (entry.index === 2) members.observeDamage({ ...damage, index: 2n, length: encodeFrame(entry).length });
    else members.observe(entry.index, entry.command);
  }

  expect(members.findChange(2n)).toMatchObject({ index: 2, configuration: undefined });
});
