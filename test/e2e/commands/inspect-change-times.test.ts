import { expect, it } from 'vitest';
import { encodeFrame, FRAME_FIELD_OFFSETS } from '../../../src/logfmt/frame.ts';
import { entriesOf, TIME_MS } from '../../inspect/entries.ts';
import { TempDir } from '../../inspect/temp-dir.ts';
import { raft } from './in-process.ts';

const noopAt = (seconds: number) => ({ noop: true, timeMs: TIME_MS + seconds * 1_000 }) as const;
const [JOINT, FINAL] = [{ oldVoters: ['1', '2'], voters: ['1'] }, { voters: ['1'] }];
const CONTENTS = [FINAL, noopAt(1), noopAt(5), JOINT, FINAL, noopAt(9), noopAt(20), FINAL, noopAt(15), FINAL];

async function inspect(flags: readonly string[], damagedIndex?: number) {
  await using dir = await TempDir.make();
  const frames = entriesOf(CONTENTS.map((content) => [1, content])).map((entry) =>
    entry.index === damagedIndex ? encodeFrame(entry).with(FRAME_FIELD_OFFSETS.command, 0) : encodeFrame(entry),
  );
  const { stdout, stderr } = await raft([
    'log',
    'inspect',
    await dir.write('one.log', Buffer.concat(frames)),
    ...flags,
  ]);
  // The command runs in the local zone, and seconds are the same in all zones.
  const shorten = (text: string) => text.replace(/\d{4}-\d\d-\d\d \d\d:\d\d(:\d\d)( UTC| [+-][\d:]+)?/g, '$1');
  return { stdout: shorten(stdout), stderr: shorten(stderr) };
}

it('says when the members changed, as far as the entries around each change show it', async () => {
  const { stdout, stderr } = await inspect(['--kind', 'config']);

  expect(stdout.match(/>\S+/g)).toEqual(['>:05', '>:05', '>:20', '>:15']);
  expect(stderr.trimEnd().split('\n')).toEqual([
    'The configuration at index 1 was written no later than :01.',
    'The configuration at index 4 to 5 was written between :05 and :09.',
    'The configuration at index 8 was written after :20. The clock then went back to :15.',
    'The configuration at index 10 was written after :15.',
    `For the exact time and the caller of a change, search the leader's output for "audit:".`,
  ]);
});

it('finds the bounds outside a range of indexes, and beyond damage', async () => {
  const { stdout, stderr } = await inspect(['--from', '4', '--to', '4'], 3);

  expect(stdout.trimEnd().split('\n').slice(1)).toEqual([expect.stringMatching(/ 4 +1 >:01 .*remove 2/)]);
  expect(stderr).toContain('at index 4 was written between :01 and :09.');
});

it('gives a change no time in JSON', async () => {
  const { stdout, stderr } = await inspect(['--kind', 'config', '--json']);

  expect(stdout).toContain('"configuration"');
  expect(stdout + stderr).not.toMatch(/time|bounds/);
});
