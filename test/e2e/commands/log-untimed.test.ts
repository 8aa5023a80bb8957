import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { encodeFrames } from '../../../src/logfmt/frame.ts';
import { encodePayload } from '../../../src/raft/model/entry.ts';
import { entriesOf, NOOP } from '../../inspect/entries.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';
import { raft } from './in-process.ts';

const SINCE = ['--since', '2020-01-01T00:00:00Z'];

it('names the parts of a log that have no times, within the range of indexes', async () => {
  const log = join(temporaryDirectory(), 'upgraded.log');
  const contents = ['put a 1', 'put a 2', NOOP, 'put a 3', 'put a 4', { voters: ['1'] }];
  writeFileSync(log, encodeFrames(entriesOf(contents.map((content) => [1, content]))));
  const [all, timed, following] = await Promise.all([
    raft(['log', 'dump', log, ...SINCE]),
    raft(['log', 'dump', log, ...SINCE, '--from', '3', '--to', '3']),
    raft(['log', 'inspect', log, ...SINCE, '--follow', '--to', '3']),
  ]);
  expect(all.stderr).toMatch(/^No entry from index 1 to 2 has a timestamp.*\nCommands from index 4 to 5 that have no/);
  expect(timed.stderr).toBe('');
  expect(following.stderr).toContain('No entry from index 1 to 2 has a timestamp');
});

it.each(['inspect', 'dump', 'export', 'stats'])(
  '%s names the changes of members that it cannot place',
  async (command) => {
    const log = join(temporaryDirectory(), 'idle.log');
    const noopIn = (year: number) => encodePayload({ kind: 'noop', timeMs: Date.UTC(year) });
    const removal = { voters: ['1'], oldVoters: ['1', '2'] };
    const contents = [2018, 2019, 2021].flatMap((year) => [noopIn(year), removal]);
    writeFileSync(log, encodeFrames(entriesOf(contents.map((content) => [1, content]))));
    const listNotes = async (...flags: string[]) =>
      (await raft(['log', command, log, ...flags])).stderr.match(/^The change.*/gm);

    expect(await listNotes(...SINCE)).toEqual([expect.stringMatching(/index 4 .*left out.*remove 2/)]);
    expect(await listNotes('--until', '2022-01-01T00:00:00Z')).toEqual([
      expect.stringMatching(/index 6 .*may be later/),
    ]);
    expect(await listNotes(...SINCE, '--kind', 'noop')).toBeNull();
  },
);
