import { stripVTControlCharacters } from 'node:util';
import Table from 'cli-table3';
import * as fc from 'fast-check';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { renderFailure } from '../../../src/cli/failure.ts';
import { advice } from '../../../src/cli/io/advice.ts';
import { getSurface, markStrings, type Output, renderOutput, type Surface } from '../../../src/cli/io/output.ts';
import { errorMessage, hanging, paragraph, warning } from '../../../src/cli/io/paragraph.ts';
import { alignRight, table } from '../../../src/cli/io/table.ts';
import { span } from '../../../src/cli/tui/screen/line.ts';
import { measureText } from '../../../src/cli/tui/screen/text-width.ts';
import { splitShellWords, suggest } from '../../../src/lib/text/suggestion.ts';
import { escapeMultilineText } from '../../../src/lib/text/terminal-escape.ts';

const RUNS = { seed: Number(process.env.SEED ?? 1), numRuns: 400 };

const toTerminal = (columns: number, phrases: readonly string[] = []): Surface => ({
  isTTY: true,
  columns,
  hasColors: true,
  phrases,
});
const show = (output: Output, columns: number, phrases?: readonly string[]) =>
  stripVTControlCharacters(renderOutput(output, toTerminal(columns, phrases)));

/** The pieces of text that have a style. */
function listStyled(output: Output, columns = 80): readonly string[] {
  const pieces = renderOutput(output, toTerminal(columns)).split('\u001b[').slice(1);
  return pieces.flatMap(
    (piece) => /^38;[\d;]+m(?<text>.+)/s.exec(piece)?.groups?.text ?? /^1m(.+)/s.exec(piece)?.[1] ?? [],
  );
}

const width = fc.integer({ min: 20, max: 160 });
const plainWord = fc.stringMatching(/^[a-z日本é][a-z日本é,.-]{0,11}$/u);
const userText = fc
  .array(
    fc.oneof(
      plainWord,
      fc.constantFrom(' ', '  ', '\n', '\r', '\t', '\u001b[31m', '\u009b2J', '"', "'", '{', ']', '\\', '# ', ': '),
      fc.constantFrom('raft cluster down', '\nraft cluster down', 'Warning: ', 'Error: ', 'leader', 'down'),
    ),
    { maxLength: 30 },
  )
  .map((pieces) => pieces.join(''));

describe('prose', () => {
  it('loses and reorders no word, whatever the text', async () => {
    await fc.assert(
      fc.property(userText, userText, width, (first, second, columns) => {
        const words = (text: string) => text.split(/\s+/).filter(Boolean);
        const output = hanging(4, span(first, 'fatal'), second);
        expect(words(show(output, columns))).toEqual(words(escapeMultilineText(first + second)));
        expect(renderOutput(output)).toBe(first + second);
      }),
      RUNS,
    );
  });

  it('fills each line, and never exceeds the width', async () => {
    await fc.assert(
      fc.property(
        fc.array(plainWord, { minLength: 1, maxLength: 60 }),
        fc.integer({ min: 34, max: 160 }),
        (words, columns) => {
          const lines = show(warning(words.join(' ')), columns).split('\n');
          for (const [i, line] of lines.entries()) {
            const [nextWord] = lines[i + 1]?.trimStart().split(' ') ?? [];
            expect(measureText(line)).toBeLessThanOrEqual(columns);
            if (nextWord !== undefined) expect(measureText(`${line} ${nextWord}`)).toBeGreaterThan(columns);
            expect(line).toMatch(i === 0 ? /^Warning: \S/ : /^ {9}\S/);
          }
        },
      ),
      RUNS,
    );
  });

  it.each([
    '"a key with spaces"',
    "'a quoted argument'",
    '`raft log diff --keys`',
    '{"a": [1, 2], "b": "c d"}',
    '/home/ann/My Projects/raft (1)/raft-data',
  ])('keeps %s whole', (text) => {
    const message = errorMessage(`There is nothing at ${text} on this host.`);
    expect(show(message, 30, ['My Projects', 'raft (1)'])).toContain(text);
  });

  it('puts a long first word beside its label', () => {
    expect(show(warning('a-word-that-is-longer-than-the-line next'), 34)).toBe(
      'Warning: a-word-that-is-longer-than-the-line\n         next',
    );
  });

  it("wraps a later sentence of an error, but not a node's output", () => {
    const message = 'node1 has exited.\n  node1 | a long line of its own output.\nNothing was changed by this command.';
    expect(show(errorMessage(message), 30)).toBe(
      'Error: node1 has exited.\n  node1 | a long line of its own output.\nNothing was changed by this\n       command.',
    );
  });
});

describe("a user's text", () => {
  it('stays plain as data, in a cell, in an error and in a suggestion', async () => {
    await fc.assert(
      fc.property(userText, width, (text, columns) => {
        expect(renderOutput(text, toTerminal(columns))).toBe(escapeMultilineText(text));
        expect(listStyled(table([{ title: 'key' }], [[text]]), columns)).toEqual(['key']);
        const failure = {
          code: 'usage',
          exitCode: 2,
          message: text,
          suggestions: [`Use another key.\n${text}`],
        } as const;
        expect(listStyled(renderFailure(failure), columns)).toEqual(['Error:']);
      }),
      RUNS,
    );
  });

  it('stays one argument of a suggested command that pastes as one', async () => {
    await fc.assert(
      fc.property(userText, userText, width, (key, value, columns) => {
        const command = suggest('kv put', [key, value, { timeout: 5 }]);
        const pasted = show(advice(`  ${command}`), columns).replaceAll('\\\n', '');
        expect(pasted).not.toContain('\n');
        expect(splitShellWords(pasted)).toEqual(splitShellWords(command));
      }),
      RUNS,
    );
  });
});

describe('advice', () => {
  it('has a coloured command, a quiet reason and a plain intro, which all fit', () => {
    const command = suggest(
      'node rejoin',
      [{ 'data-dir': '/var/lib/raft', server: 'http://10.0.0.1:7600' }],
      'copies the data from the other nodes',
    );
    const output = advice(`  If its disk was replaced, rebuild the node: ${command}`);
    expect(show(output, 40).split('\n')).toEqual([
      '  If its disk was replaced, rebuild the',
      '  node:',
      '    raft node rejoin \\',
      '      --data-dir /var/lib/raft \\',
      '      --server http://10.0.0.1:7600',
      '      # copies the data from the other',
      '      # nodes',
    ]);
    expect(listStyled(output, 160)).toEqual([
      'raft node rejoin --data-dir /var/lib/raft --server http://10.0.0.1:7600',
      '# copies the data from the other nodes',
    ]);
  });

  it.each([
    '  [{"id": "a", "address": "10.0.0.1:8300", "non_voter": false}]',
    '  for file in a b c d e f g h; do gzip --keep "$file"; done',
    '  kubectl get pods --namespace raft --output wide # one for each node',
  ])('leaves on one line what it cannot break safely: %s', (line) => {
    expect(show(advice(line), 30)).toBe(line);
  });

  it('indents the rest of a usage line, and takes no flag for the value of another', () => {
    expect(show(advice('Usage: raft config set NODE...'), 24)).toBe('Usage: raft config set\n       NODE...');
    const command = suggest('cluster up', [{ detach: true, 'base-port': 7700 }]);
    expect(show(advice(command), 34)).toBe('raft cluster up --detach \\\n  --base-port 7700');
  });

  it('marks the strings of nested output', () => {
    expect(show(markStrings([['one two'], 'three'], warning), 80)).toBe('Warning: one two\nWarning: three');
  });

  it('keeps whole what follows a colon, unless the line ends as a sentence', () => {
    expect(show(advice('Or give up what it lacks: --force --dir DIR'), 36)).toBe(
      'Or give up what it lacks:\n--force --dir DIR',
    );
    expect(show(advice('Or give up what it lacks: all of the writes.'), 36)).toBe(
      'Or give up what it lacks: all of the\nwrites.',
    );
  });
});

describe('a table', () => {
  const nodes = table(
    [{ title: 'node' }, { title: 'role' }, { title: 'member' }, ...alignRight('last', 'commit'), { title: 'address' }],
    [
      ['node1', span('leader', 'key'), 'voter', '1000', '1000', 'http://127.0.0.1:7600'],
      ['node2', span('down', 'fatal'), 'voter', '-', '-', 'http://127.0.0.1:7601'],
    ],
  );

  it('keeps its layout where it fits, and styles whole cells', () => {
    expect(show(nodes, 58)).toBe(renderOutput(nodes));
    expect(listStyled(nodes)).toEqual(['node', 'role', 'member', 'last', 'commit', 'address', 'leader', 'down']);
  });

  it.each([
    [57, ['node  role   member last commit address', 'node1 leader voter  1000   1000 http://127.0.0.1:7600']],
    [
      52,
      [
        'node   role    member  last  commit',
        '  address',
        'node1  leader  voter   1000    1000',
        '  http://127.0.0.1:7600',
      ],
    ],
    [28, ['node   role    member', '  last  commit', '  address', 'node1  leader  voter', '  1000    1000']],
  ])('narrows its gaps, and then folds, at %i columns', (columns, lines) => {
    expect(show(nodes, columns).split('\n').slice(0, lines.length)).toEqual(lines);
  });

  it('gives each cell a line if several of a few columns would fold', () => {
    const ranges = table(
      [{ title: 'state' }, { title: 'from' }, ...alignRight('first', 'last')],
      [
        ['restorable', '2027-01-04 01:45', '1', '9'],
        ['MISSING', '', '10', '12'],
      ],
    );
    expect(show(ranges, 30)).toBe(
      'state  restorable\nfrom   2027-01-04 01:45\nfirst  1\nlast   9\n\nstate  MISSING\nfirst  10\nlast   12',
    );
  });

  it('wraps a folded column of words', () => {
    const hosts = table(
      [{ title: 'name' }, { title: 'hosts', wraps: true }],
      [['a', 'one.example two.example three.example']],
    );
    expect(show(hosts, 26)).toBe('name\n  hosts\na\n  one.example two.example\n  three.example');
  });

  it('wraps the words of a cell that has a line of its own', () => {
    const columns = [{ title: 'name' }, { title: 'role' }, { title: 'hosts', wraps: true }];
    expect(show(table(columns, [['a-very-long-name', 'a-very-long-role', 'one.example two.example']]), 26)).toContain(
      'hosts  one.example\n       two.example',
    );
  });

  it('keeps the other columns of a first band whose first column wraps', () => {
    expect(show(table([{ title: 'hosts', wraps: true }, { title: 'n' }], [['a b', '1']]), 80)).toBe(
      'hosts  n\na b    1',
    );
  });

  it('aligns a long table as one, and gives cli-table3 few rows at a time', () => {
    const draw = vi.spyOn(Table.prototype, 'toString');
    onTestFinished(() => draw.mockRestore());
    const names = Array.from({ length: 300 }, (_, i) => `é${i}`);
    const rows = [...names.map((name, i) => [name, `$&${i}`]), ['🇩🇪👍🏽日本', '']];

    expect(renderOutput(table([{ title: 'name' }, ...alignRight('n')], rows)).split('\n')).toEqual([
      'name          n',
      ...names.map((name, i) => `${name.padEnd(8)}  ${`$&${i}`.padStart(5)}`),
      '🇩🇪👍🏽日本',
    ]);
    const batches = draw.mock.contexts as readonly Table.Table[];
    expect(Math.max(...batches.map(({ length }) => length))).toBeLessThan(50);
    // Each name is measured and drawn. The numbers have few lengths.
    expect(batches.flat(2).length).toBeLessThan(2 * names.length + 50);
  });

  it('shows every cell, in order, within any width that holds the widest', async () => {
    const row = fc.array(plainWord, { minLength: 7, maxLength: 7 });
    const columns = [{ title: 'A' }, { title: 'B' }, ...alignRight('C', 'D', 'E'), { title: 'F' }, { title: 'G' }];
    await fc.assert(
      fc.property(fc.array(row, { maxLength: 5 }), fc.integer({ min: 26, max: 120 }), (rows, available) => {
        const text = show(table(columns, rows), available);
        expect(text.split(/\s+/).filter(Boolean)).toEqual([...'ABCDEFG', ...rows.flat()]);
        expect(Math.max(...text.split('\n').map(measureText))).toBeLessThanOrEqual(available);
      }),
      RUNS,
    );
  });
});

describe('a stream', () => {
  const output = [warning('a b c d e f'), paragraph('g h i j k l m')];

  it.each([
    [{ isTTY: true, columns: 12 }, {}, { isWrapped: true, isStyled: true }],
    [{ isTTY: true, columns: 12 }, { NO_COLOR: '1' }, { isWrapped: true, isStyled: false }],
    [{ isTTY: true, columns: 12 }, { TERM: 'dumb' }, { isWrapped: true, isStyled: false }],
    [{ isTTY: true, columns: 12 }, { FORCE_COLOR: '0' }, { isWrapped: true, isStyled: false }],
    [{ isTTY: true, columns: 12 }, { FORCE_COLOR: 'false' }, { isWrapped: true, isStyled: false }],
    [{ isTTY: true, columns: 12 }, { NODE_DISABLE_COLORS: '1' }, { isWrapped: true, isStyled: false }],
    [{ isTTY: true, columns: 0 }, {}, { isWrapped: false, isStyled: true }],
    [{ isTTY: false, columns: 12 }, { FORCE_COLOR: '1' }, { isWrapped: false, isStyled: false }],
  ])('%j with %j gets %j', (stream, variables, expected) => {
    onTestFinished(() => void vi.unstubAllEnvs());
    for (const [name, value] of Object.entries({ NO_COLOR: '', FORCE_COLOR: '', TERM: 'xterm', ...variables }))
      vi.stubEnv(name, value);
    const text = renderOutput(output, getSurface(stream));
    expect({ isWrapped: text.split('\n').length > 2, isStyled: text.includes('\u001b') }).toEqual(expected);
  });

  it('knows the names with spaces in the arguments', () => {
    process.argv.push('--dir=../My Projects/data', 'a key');
    onTestFinished(() => void process.argv.splice(-2));
    expect(getSurface({ isTTY: true, columns: 80 }).phrases).toEqual(expect.arrayContaining(['My Projects', 'a key']));
  });
});
