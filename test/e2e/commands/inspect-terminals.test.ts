import { appendFileSync, copyFileSync, mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { encodeFrames } from '../../../src/logfmt/frame.ts';
import { entriesOf } from '../../inspect/entries.ts';
import { fixturePath } from '../../logfmt/logs.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';
import { AT_DAMAGE, at, damagedLog, inspect, RESTORED } from './inspect-terminal.ts';

/** Throws in the middle of the program once it is told to: nothing in the product does. */
const CRASH_ON_SIGNAL = `data:text/javascript,process.on('SIGUSR2',()=>{throw new Error('planted')})`;

describe('raft log inspect on a terminal', () => {
  it('takes a key right behind Esc, in one read with it and in the next', async () => {
    const terminal = inspect(damagedLog());
    await terminal.shows(AT_DAMAGE);
    terminal.type('/key[0-9\u001b:7\r');
    await terminal.shows(at(7));
    terminal.type('/(\r');
    await terminal.shows(/regular expression/);
    terminal.type('\u001b');
    terminal.type(':9\r');
    await terminal.shows(at(9));
  });

  it('takes a paste as the text of a prompt, and never as keys', async () => {
    const terminal = inspect(damagedLog());
    await terminal.shows(AT_DAMAGE);
    terminal.paste('q');
    terminal.type('/');
    terminal.paste('key7\rquit\r');
    await terminal.shows(/^\/key7 quit▏/m);
  });

  it('erases before a changed line: after a full one, terminals remove its last character', async () => {
    const terminal = inspect(damagedLog());
    await terminal.shows(/299 entries, 1 damaged range ╮$/m);
    terminal.type(':222\r');
    await terminal.shows(at(222));
    expect(terminal.raw).not.toContain('\u001b[K');
    expect(terminal.lines.slice(0, -1).filter((line) => !/[╮│╯]$/.test(line))).toEqual([]);
  });

  it('draws anew after a resize, also to a size that is too small and back', async () => {
    const terminal = inspect(damagedLog());
    await terminal.shows(AT_DAMAGE);
    terminal.type(':299\r');
    await terminal.shows(at(299));
    for (const [columns, rows] of [
      [200, 60],
      [60, 12],
      [40, 10],
    ] as const) {
      terminal.resize(columns, rows);
      // The terminal itself moves the old lines about: only the whole frame is the new one.
      await terminal.shows((text) => {
        const lines = text.split('\n');
        const isFramed = /299 entries, 1 damaged range ╮/.test(lines[0] ?? '') && /q quit/.test(lines[rows - 1] ?? '');
        return isFramed && lines[0]?.length === columns && at(299).test(text);
      });
    }
    terminal.resize(30, 5);
    await terminal.shows(/^Enlarge to 40x10 or press q\.$/m);
    terminal.resize(80, 24);
    await terminal.shows(at(299));
    terminal.type('q');
    expect(await terminal.left()).toMatchObject({ ...RESTORED, code: 0 });
  });

  it('is stopped by Ctrl-Z with the terminal as it was, and continues where it was', async () => {
    const terminal = inspect(damagedLog(), [], { hasJobs: true });
    await terminal.shows(/299 entries, 1 damaged range ╮$/m);
    terminal.type(':7\r');
    await terminal.shows(at(7));
    terminal.type('\u001a');
    await terminal.shows(() => /stopped with \d+[\s\S]*extproc/.test(terminal.raw));
    expect(terminal.raw).toMatch(/stopped with (?!0)[\s\S]* icanon/);
    expect(terminal.text).not.toContain('299 entries');
    expect(terminal.isPasteBracketed).toBe(false);
    terminal.resize(100, 30);
    terminal.type('\r');
    await terminal.shows((text) => at(7).test(text) && text.split('\n')[0]?.length === 100);
    terminal.paste('q');
    terminal.type('j');
    await terminal.shows(at(8));
    terminal.type('q');
    expect(await terminal.left()).toMatchObject({ ...RESTORED, code: 0 });
  });

  it('follows the log of a node while it grows, also into its next segment', async () => {
    const dataDir = temporaryDirectory();
    mkdirSync(join(dataDir, 'log'));
    const append = (segment: number, ...puts: readonly (readonly [index: number, text: string])[]) => {
      const entries = puts.flatMap(([index, text]) => entriesOf([[1, text]], index));
      const name = `${String(segment).padStart(20, '0')}.log`;
      appendFileSync(join(dataDir, 'log', name), encodeFrames(entries));
    };
    append(1, [1, 'put first 1'], [2, 'put second 2']);
    const terminal = inspect(dataDir, ['--follow'], { columns: 120, rows: 40 });
    await terminal.shows(/following/);
    await terminal.shows(at(2));
    append(1, [3, 'put third 3']);
    await terminal.shows(at(3));
    append(4, [4, 'put last 4']);
    await terminal.shows(at(4));
    terminal.type('x');
    await terminal.shows(/╭ Entry 4, term 1 [\s\S]*╰ offset 0 of 0{19}4\.log/);
    await terminal.shows(/4 entries, no damage ╮$/m);

    terminal.type('s');
    await terminal.shows(/after index 4: 4 keys [\s\S]*\* last = 4/);
    terminal.type('k');
    append(4, [5, 'put later 5']);
    await terminal.shows((text) => at(3).test(text) && text.includes('row 3 of 5'));
    terminal.type('f');
    await terminal.shows(/after index 5: 5 keys [\s\S]*\* later = 5/);
    terminal.type('q');
    expect(await terminal.left()).toMatchObject({ ...RESTORED, code: 0 });
  });

  it('follows the end of a damaged log, and does not move to the damage', async () => {
    const terminal = inspect(damagedLog(), ['--follow']);
    await terminal.shows(
      (text) => at(300).test(text) && text.includes('following') && text.includes('1 damaged range'),
    );
  });

  it('shows what was chosen alone, and sends no colours if it is asked not to', async () => {
    const args = ['--where', 'key.endsWith("99")'];
    const terminal = inspect(damagedLog(), args, { columns: 100, env: { NO_COLOR: '1' } });
    await terminal.shows(/^╭ \S*node\.log {2}--where 'key.* 3 of 299 entries, 1 damaged range ╮$/m);
    await terminal.shows(/put "key99" [\s\S]*!! .*bad checksum[\s\S]*put "key199" [\s\S]*put "key299" /);
    await terminal.shows(at(99));
    terminal.type('e');
    await terminal.shows(AT_DAMAGE);
    // biome-ignore lint/suspicious/noControlCharactersInRegex: The colours of a terminal are control sequences.
    expect(terminal.raw).not.toMatch(/\u001b\[[0-9;]*[1-9][0-9;]*m/);
  });

  it('prints the log as text without WebAssembly', async () => {
    const terminal = inspect(damagedLog(), [], { env: { NODE_OPTIONS: '--jitless' } });
    await terminal.left();
    expect(terminal.raw).toContain('checksum-mismatch');
    expect(terminal.raw).not.toContain('[?1049h');
  });

  it('opens no screen on a file that is no log, on a terminal that can do nothing, and where CI is set', async () => {
    // With an absolute path, the error would wrap at another word in each checkout.
    const notALog = inspect('not-a-log.log', [], { cwd: fixturePath('damaged-log') });
    expect(await notALog.left()).toMatchObject({ code: 65, isFirstScreen: true });
    expect(notALog.text).toContain('not-a-log.log is not a Raft log');

    const cwd = temporaryDirectory();
    copyFileSync(fixturePath('seed-log/cluster-node1.log'), join(cwd, 'a.log'));
    for (const env of [{ TERM: 'dumb' }, { CI: 'true' }] as const) {
      const terminal = inspect('a.log', [], { columns: 120, rows: 60, cwd, env });
      expect(await terminal.left()).toMatchObject({ code: 0, isFirstScreen: true });
      expect(terminal.raw).not.toContain('\u001b[?1049h');
    }
  });
});

describe('a terminal that raft log inspect leaves', () => {
  it('by SIGTERM is as it was; the exit code is 143', async () => {
    const terminal = inspect(damagedLog());
    await terminal.shows(AT_DAMAGE);
    terminal.signal('SIGTERM');
    expect(await terminal.left()).toMatchObject({ ...RESTORED, code: 143 });
  });

  it('by a crash is as it was, and has the reason on it', async () => {
    const env = { NODE_OPTIONS: `--import ${CRASH_ON_SIGNAL.replaceAll(' ', '%20')}` };
    const terminal = inspect(damagedLog(), [], { env });
    await terminal.shows(AT_DAMAGE);
    terminal.signal('SIGUSR2');
    const left = await terminal.left();
    expect(left).toMatchObject({ ...RESTORED, code: 1 });
    expect(left.text).toContain('Unexpected error: planted');
  });

  it('by closing it ends, even if it ignores SIGHUP', async () => {
    const terminal = inspect(damagedLog(), [], { isHangupIgnored: true });
    await terminal.shows(AT_DAMAGE);
    await terminal.hangUp();
  });
});
