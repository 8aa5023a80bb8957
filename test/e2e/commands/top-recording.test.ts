import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { PtyTerminal } from '../../support/pty-terminal.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';
import { jsonLines, raft, startRaft } from './runner.ts';
import { RESTORED, SMALL, threeNodes } from './top-terminal.ts';

it('raft top records a cluster until Ctrl-C, plays the file, and makes a page of it', async () => {
  await using cluster = await threeNodes();
  const directory = temporaryDirectory();
  const [file, page] = [join(directory, 'seen'), join(directory, 'seen.html')];

  const recording = startRaft(['top', '--dir', cluster.dir, '--interval', '0.1', '--record', file, '--json']);
  // Its output has the same overviews.
  await recording.line(/"atMs"/);
  recording.child.kill('SIGINT');
  const recorded = await recording.ended;
  const replayed = await raft(['top', '--replay', file, '--json']);
  const made = await raft(['top', '--replay', file, '--html', page]);
  const again = await raft(['top', '--replay', file, '--html', page]);

  expect([recorded.code, replayed.code, made.code, again.code]).toEqual([0, 0, 0, 73]);
  expect(recorded.stderr).toContain(`raft top --replay ${file}`);
  const times = (text: string) => jsonLines(text).map((line) => Math.round((line as { atMs: number }).atMs));
  expect(times(replayed.stdout)).toEqual(times(recorded.stdout));
  expect(readFileSync(page, 'utf8')).toContain('The recording starts with 3 nodes.');

  const terminal = new PtyTerminal(['top', '--replay', file], SMALL);
  onTestFinished(() => terminal.close());
  await terminal.shows(/paused {2}Space/);
  expect(terminal.text).toMatch(/^│ Writes are accepted\./m);
  terminal.type('q');
  expect(await terminal.left()).toMatchObject({ code: 0, ...RESTORED });
});

it('raft top refuses flags that have no effect together', async () => {
  const [live, once] = await Promise.all([
    raft(['top', '--replay', 'seen', '--interval', '2']),
    raft(['top', '--once', '--record', 'seen']),
  ]);

  expect([live.code, once.code]).toEqual([2, 2]);
  expect(live.stderr).toContain('--replay plays a file, so --interval has no effect.');
});
