import { execFileSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { quoteShellArg } from '../../../src/lib/text/quote.ts';
import { encodeFrames } from '../../../src/logfmt/frame.ts';
import { entriesOf } from '../../inspect/entries.ts';
import { PtyTerminal } from '../../support/pty-terminal.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';
import { raft, startNode, type TestNode } from './runner.ts';

const NAME = 'node\u001b[2J\ntouch';
const KEY = 'evil\u001b[2J';
const VALUE = '\u001b[31mred\nx\ty\u009b1A';

const directory = temporaryDirectory(afterAll);
let kv: TestNode;
let echo: TestNode;

/** Two clusters of one node, with a name that would clear the screen and start a line. */
beforeAll(async () => {
  const start = (machine: string) => startNode(join(directory, machine), '--machine', machine, '--name', NAME);
  [kv, echo] = await Promise.all([start('kv'), start('echo')]);
  expect(await kv.run('kv', 'put', KEY, VALUE)).toMatchObject({ code: 0 });
});

afterAll(async () => {
  for (const node of [kv, echo]) await node.stop('SIGKILL');
});

/** The output of a command on a terminal. */
async function onTerminal(...args: readonly string[]): Promise<string> {
  const terminal = new PtyTerminal(args, { columns: 200, rows: 60 });
  try {
    const { text } = await terminal.left();
    return text.slice(0, text.indexOf('ended with')).replaceAll('\r\n', '\n');
  } finally {
    terminal.close();
  }
}

describe('keys and values with control characters', () => {
  it('are replaced by dots on a terminal', async () => {
    const server = ['--server', kv.url];

    expect(await onTerminal('kv', 'list', ...server)).toBe('evil.[2J\t.[31mred.x.y.1A\n');
    expect(await onTerminal('kv', 'watch', KEY, '--from', '1', '--count', '1', ...server)).toMatch(
      /^Watching evil\.\[2J from .*\n\d+ put evil\.\[2J \.\[31mred\.x\.y\.1A\n$/,
    );
    // A single value keeps its line breaks.
    expect(await onTerminal('kv', 'get', KEY, ...server)).toBe('.[31mred\nx\ty.1A\n');
    expect(await onTerminal('kv', 'cas', KEY, 'other', 'new', ...server)).toMatch(
      /^Error: Nothing was changed: the key "evil\.\[2J" is ".*red\\nx\\ty\.1A"\.\n$/,
    );
  });

  it('are unchanged in a pipe', async () => {
    expect((await kv.run('kv', 'list')).stdout).toBe(`${KEY}\t${VALUE}\n`);
    expect((await kv.run('kv', 'get', 'no\u001b[2J')).stderr).toContain('"no\u001b[2J"');
  });
});

describe('on a terminal', () => {
  it('the response of a state machine has no control characters, and binary data is hexadecimal', async () => {
    const file = join(directory, 'bytes');
    writeFileSync(file, Buffer.from('1b5b324aff', 'hex'));

    expect(await onTerminal('command', VALUE, '--server', echo.url)).toBe('.[31mred\nx\ty.1A\n');
    expect(await onTerminal('command', '--file', file, '--server', echo.url)).toBe('0x1b5b324aff\n');
    expect((await echo.run('command', VALUE)).stdout).toBe(`${VALUE}\n`);
  });

  it('an export has dots for control characters, but not in a pipe', async () => {
    const log = join(directory, 'x.log');
    writeFileSync(log, encodeFrames(entriesOf([[1, `put k ${VALUE}`]])));
    const args = ['log', 'export', log, '--format', 'csv'];

    expect(await onTerminal(...args)).not.toMatch(/(?![\n\t])\p{Cc}/u);
    expect((await raft(args)).stdout).toContain('\u009b1A');
  });

  it.each(['verify', 'stats', 'repair', 'export'])('log %s shows no control character of a path', async (command) => {
    const log = join(directory, 'a\u0007\u009b\u007f.log');
    writeFileSync(
      log,
      encodeFrames(
        entriesOf([
          [1, 'put a 1'],
          [1, 'put b 2'],
          [1, 'put c 3'],
        ]),
      ).fill(1, 56, 58),
    );
    const shown = await onTerminal('log', command, log);

    expect(shown).toContain('.log');
    for (const character of '\u0007\u009b\u007f') expect(shown).not.toContain(character);
  });

  it('log bisect fits, and shows the part of a value that differs', async () => {
    const log = join(directory, 'documents.log');
    const put = (port: number) => [1, `put db {"host":"db.internal.example.com","port":${port}}`] as const;
    writeFileSync(log, encodeFrames(entriesOf([put(1), put(2)])));
    const terminal = new PtyTerminal(['log', 'bisect', log, '--when', 'index == 2'], { columns: 60, rows: 24 });
    onTestFinished(() => terminal.close());

    const { text } = await terminal.left();
    expect(text).toMatch(/index 2 \(term 1\).*- +"port": 1\s+\+ +"port": 2/s);
    expect(text.slice(0, text.indexOf('ended with'))).not.toMatch(/.{61}/);
  });

  it('JSON keeps its exact values', async () => {
    const command = `${VALUE}\u200c`;

    expect(JSON.parse(await onTerminal('command', command, '--json', '--server', echo.url)).response).toBe(command);
  });

  it('a quoted argument has no control characters, and can be pasted', () => {
    const text = `${VALUE}'\\!\u202e\u007f7\n`;
    const quoted = quoteShellArg(text);

    expect(quoted).toMatch(/^[ -~]+$/);
    expect(execFileSync('bash', ['-c', `printf %s ${quoted}`], { encoding: 'utf8' })).toBe(text);
  });

  it('the name of a node has no control characters', async () => {
    const shown = await onTerminal('status', '--server', kv.url);

    expect(shown).toContain('node.[2J');
    expect(shown).not.toContain('\u001b');
  });
});

describe('a line break in a pipe', () => {
  it.each(['config get', 'config remove nobody', 'config add 1', 'leader show', 'node may-stop 1', 'log stats'])(
    'is a dot in the name that %s prints',
    async (command) => {
      const { stdout, stderr } = await kv.run(...command.split(' '));

      expect(stdout + stderr).toContain('[2J.touch');
      expect(stdout + stderr).not.toMatch(/^touch/m);
    },
  );

  it('stays in JSON', async () => {
    expect(JSON.parse((await kv.run('leader', 'show', '--json')).stdout).name).toBe(NAME);
  });

  it("is a dot in a lock's owner", async () => {
    await kv.run(
      'command',
      JSON.stringify({ op: 'lock', lock: 'a', owner: 'x\ny', ttlMs: 60_000, slots: 1, wait: false }),
    );

    expect((await raft(['lock', '--try', '--server', kv.url, 'a', '--', 'true'])).stderr).toContain('held by x.y.');
  });
});

describe('raft status', () => {
  const args = () => ['status', '--server', `${kv.url},127.0.0.1:1`];

  it('fits a narrow terminal, and colours the leader and the verdict', async () => {
    const terminal = new PtyTerminal(args(), { columns: 60, rows: 60 });
    onTestFinished(() => terminal.close());
    const { text } = await terminal.left();

    const lines = text.slice(0, text.indexOf('ended with')).split('\r\n');
    expect(lines.filter((line) => line.length > 60)).toEqual([]);
    expect(lines).toContainEqual(expect.stringMatching(`^ +1 .*  ${kv.url}$`));
    const coloured = terminal.cells.map((row) =>
      row.map((cell) => (cell.isFgDefault() ? '' : cell.getChars())).join(''),
    );
    expect(coloured).toContain('leader');
    expect(coloured.join('\n')).toContain('Writes are accepted.');
  });

  it('is neither coloured nor folded in a pipe, even with FORCE_COLOR', async () => {
    const { stdout } = await raft(args(), { env: { FORCE_COLOR: '1', COLUMNS: '60' } });

    expect(stdout).toMatch(/^node {2,}role {2,}member {2}term {2}last {2}commit {2}applied {2}lag {2}address\n/);
    expect(stdout).not.toContain('\u001b[3');
  });
});

describe('the kind of terminal', () => {
  function open(args: readonly string[], env: Readonly<Record<string, string>>): PtyTerminal {
    const terminal = new PtyTerminal(args, { columns: 80, rows: 24, env: { COLORTERM: '', ...env } });
    onTestFinished(() => terminal.close());
    return terminal;
  }

  it('gets the short help from plain raft, with bold headings', async () => {
    const terminal = open([], {});
    expect((await terminal.left()).text).toContain('All commands: raft --help');
    expect(terminal.raw).toContain('\u001b[1mSTART HERE\u001b[22m (q');
  });

  it('gets no style in the help of a command with NODE_DISABLE_COLORS', async () => {
    const terminal = open(['top', '-h'], { NODE_DISABLE_COLORS: '1' });
    await terminal.left();
    expect(terminal.raw).toMatch(/^USAGE\r$/m);
  });

  it.each([
    [{ TERM: 'alacritty' }, true],
    [{ NODE_DISABLE_COLORS: '1' }, false],
  ])('%j decides whether a view and its frames have colour', async (env, hasColour) => {
    const terminal = open(['log', 'inspect', kv.dataDir], env);
    await terminal.shows(/noop.*q quit/s);
    expect([/\[38;/.test(terminal.raw), /\[38;5;\d+m╭/.test(terminal.raw)]).toEqual([hasColour, hasColour]);
  });

  it('gets no progress bar if it is dumb, and no maximum from a benchmark with --rate', async () => {
    const terminal = open(['bench', '--rate', '20', '--duration', '1', '--server', kv.url], { TERM: 'dumb' });
    expect((await terminal.left()).text).toContain('writes/s');
    expect(terminal.raw).not.toContain('\u001b');
    expect(terminal.raw).not.toContain('Maximum');
  });
});
