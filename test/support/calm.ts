// Checks that `raft status` and `raft top` raise no alarm. It waits, because a busy host has passing problems.

import { join } from 'node:path';
import { execa } from 'execa';
import { eventually } from './eventually.ts';
import { PtyTerminal } from './pty-terminal.ts';

const RAFT = join(import.meta.dirname, '../../bin/raft');
/** The reds and oranges of the palette, as xterm colours and as RGB. */
const ALARM_COLOURS = [160, 166, 167, 208, 0xff3838, 0xda6400];
const ALLOWED_ALARM = 'The next failure may stop writes.';

export async function waitUntilCalm({
  cwd,
  env,
}: {
  readonly cwd: string;
  readonly env: Readonly<Record<string, string>>;
}) {
  const top = new PtyTerminal(['top'], { cwd, env, columns: 120, rows: 40 });
  const readAlarms = () =>
    top.cells
      .flat()
      .filter((cell) => [cell.getFgColor(), cell.getBgColor()].some((colour) => ALARM_COLOURS.includes(colour)))
      .map((cell) => cell.getChars())
      .join('');
  try {
    await top.shows((text) => text.includes('No problems.') && ['', ALLOWED_ALARM].includes(readAlarms()));
  } finally {
    top.close();
  }
  await eventually('raft status is calm', async () => {
    const { stdout } = await execa(RAFT, ['status', '--json'], { cwd, env, reject: false });
    return JSON.parse(stdout).problems.length === 0 && !stdout.includes('may have writes');
  });
}
