import { expect, it } from 'vitest';
import { Selection, type SelectionRequest } from '../../../../src/inspect/log/entry/selection.ts';
import { encodeFrames } from '../../../../src/logfmt/frame.ts';
import { type Content, entriesOf, TIME_MS } from '../../../inspect/entries.ts';
import { TempDir } from '../../../inspect/temp-dir.ts';
import { Inspected } from '../inspected.ts';

type Log = readonly (readonly [term: number, content: Content])[];

const noopAt = (seconds: number) => ({ noop: true, timeMs: TIME_MS + seconds * 1_000 }) as const;
const SHRINK: Log = [
  [1, noopAt(0)],
  [1, { session: 1, sequence: 1, text: 'put a 1', timeMs: TIME_MS + 5_000 }],
  [1, 'put untimed 1'],
  [1, { oldVoters: ['1', '2'], voters: ['1'] }],
  [1, { voters: ['1'] }],
];

async function open(log: Log, request?: SelectionRequest) {
  const dir = await TempDir.make();
  const write = (entries: Log) => dir.write('one.log', encodeFrames(entriesOf(entries)));
  const filter = { flagsText: 'filtered', hasIndexRange: false };
  const chosen = request && { selection: await Selection.create(request), filter };
  const screen = await Inspected.open(await write(log), { columns: 80, rows: 24 }, 'one.log', chosen);
  await screen.press(':4<enter>');
  const replace = (entries: Log) => write(entries).then(() => screen.update());
  const close = async () => {
    screen.close();
    await dir[Symbol.asyncDispose]();
  };
  return { screen, replace, [Symbol.asyncDispose]: close };
}

it.each<[string, SelectionRequest | undefined, string]>([
  ['in the whole log', undefined, ''],
  ['if a flag hides the entries around it', { kind: ['config'] }, ''],
  ['if a filter hides them', undefined, '&configuration<enter>'],
])('shows the bounds of a change of members %s', async (_, request, keys) => {
  await using view = await open([...SHRINK, [2, noopAt(9)], [2, noopAt(20)]], request);
  await view.screen.press(keys);

  const { frame } = view.screen;
  expect(frame).toMatch(/4 +1 ≥12:00:05 {2}remove 2.*\n.*5 +1 ≥12:00:05 {2}1 voter/);
  expect(frame).toMatch(
    /after +2026-01-31T12:00:05.000Z \(entry 2, term 1\).*\n.*before +\S+:09.000Z \(entry 6, term 2\)/,
  );
  expect(frame).toContain(`see "audit:" in the leader's output`);
});

it('adds the upper bound when it arrives, and replaces it with its entry', async () => {
  await using view = await open(SHRINK);
  expect(view.screen.frame).toMatch(/≥12:00:05 {2}1 voter/);
  expect(view.screen.frame).not.toContain('before');

  await view.replace([...SHRINK, [2, noopAt(9)]]);
  expect(view.screen.frame).toMatch(/before +\S+12:00:09/);

  await view.replace([...SHRINK, [3, noopAt(30)], [3, noopAt(31)]]);
  await view.screen.press(':4<enter>');
  expect(view.screen.frame).toMatch(/before +\S+12:00:30/);
});

it('shows only the upper bound if no earlier entry has a time', async () => {
  await using view = await open([[1, 'a'], [1, 'b'], ...SHRINK.slice(2), [1, noopAt(9)]]);

  expect(view.screen.frame).toMatch(/≤12:00:09 {2}remove 2/);
  expect(view.screen.frame).not.toMatch(/after +2026/);
});

it('says that the clock went back, and keeps the earlier time out of the rows', async () => {
  await using view = await open([...SHRINK, [2, noopAt(2)]]);

  expect(view.screen.frame).toContain('The clock went back');
  expect(view.screen.frame).not.toContain('≤');
});

it('shows one time for both entries of a change, even if a write came between them', async () => {
  const [joint, final] = [SHRINK.slice(0, -1), SHRINK.slice(-1)];
  await using view = await open([...joint, [1, noopAt(7)], ...final]);

  expect(view.screen.frame).toMatch(/≥12:00:05 {2}remove 2.*\n.*\n.*≥12:00:05 {2}1 voter/);
});
