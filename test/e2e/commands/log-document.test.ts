import { readFileSync } from 'node:fs';
import { mkdir, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { encodeUtf8 } from '../../../src/lib/bytes.ts';
import { encodeFrames } from '../../../src/logfmt/frame.ts';
import { encodeCommitHint, encodeHardState } from '../../../src/logfmt/records.ts';
import { createCluster } from '../../../src/operate/local/cluster-file.ts';
import { logIndex, term } from '../../../src/raft/model/brands.ts';
import { encodePayload } from '../../../src/raft/model/entry.ts';
import { exampleIn, ROOT, readDocument } from '../../docs/markdown.ts';
import { type ConsoleExample, expectShown, findConsoleExamples } from '../../docs/shown-output.ts';
import { type Content, entriesOf, NOOP, sessionOf, TIME_MS } from '../../inspect/entries.ts';
import { segmentName } from '../../inspect/temp-dir.ts';
import { PtyTerminal } from '../../support/pty-terminal.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';
import { raft } from './in-process.ts';

const DOCUMENT = readDocument('docs/guides/logs.md');

function inSession(sequence: number, text: string): Content {
  return { session: 1, sequence, text };
}

/** The log of a file `segment.log`. */
const TOLD = entriesOf([
  [1, NOOP],
  [1, inSession(1, 'put greeting hello')],
  [2, NOOP],
  [2, inSession(2, '{"op":"put","key":"greeting","value":"goodbye"}')],
]);

const SAME = [...TOLD.slice(0, 3), ...entriesOf([[2, inSession(2, 'put greeting again')]], 4)];

/** What the nodes of a cluster hold: a leader of term 2 had one entry more than the others, who went on in term 3. */
const PARTED = {
  node1: [...SAME, ...entriesOf([[2, inSession(3, 'put greeting twice')]], 5)],
  node2: [
    ...SAME,
    ...entriesOf(
      [
        [3, NOOP],
        [3, inSession(4, 'put greeting anew')],
      ] as const,
      5,
    ),
  ],
  node3: [
    ...SAME,
    ...entriesOf(
      [
        [3, NOOP],
        [3, inSession(4, 'put greeting anew')],
      ] as const,
      5,
    ),
  ],
};

const formatDatabase = (pool: number) => JSON.stringify({ host: 'db-1', port: 5432, pool });

const WRITES = [
  ['ann', { op: 'put', key: 'config/limit', value: '100' }],
  ['ann', { op: 'put', key: 'config/db', value: formatDatabase(10) }],
  ['ann', { op: 'put', key: 'config/limit', value: '250' }],
  ['deploy-bot', { op: 'put', key: 'config/db', value: formatDatabase(50) }],
  ['deploy-bot', { op: 'delete', key: 'config/limit' }],
] as const;

/** The log of a cluster with TLS, which had one write a minute. */
const WHOLE = entriesOf([
  [1, NOOP],
  ...WRITES.map(([caller, write], at) => {
    const place = { session: sessionOf(at + 1), sequence: 1, acknowledgedBelow: 1, openedAt: 0 };
    const command = encodeUtf8(JSON.stringify(write));
    return [1, encodePayload({ kind: 'session', place, timeMs: TIME_MS + at * 60_000, command }, caller)] as const;
  }),
]);

/** The same as bytes, with a bit flipped in the command at `index`. */
function damaged(index: number): Uint8Array {
  const bytes = encodeFrames(WHOLE);
  const last = encodeFrames(WHOLE.slice(0, index)).length - 1;
  bytes[last] = (bytes[last] ?? 0) ^ 1;
  return bytes;
}

async function writeFileLog(dir: string): Promise<void> {
  await writeFile(join(dir, 'segment.log'), encodeFrames(TOLD));
}

/** A cluster as it is after its nodes were stopped. */
async function writeCluster(
  dir: string,
  logs: Readonly<Record<string, Uint8Array>>,
  hints: Readonly<Record<string, number>>,
): Promise<void> {
  const { nodes } = await createCluster(join(dir, 'raft-data'), { machine: 'kv', ports: [7600, 7601, 7602] });
  for (const { name, dataDir } of nodes) {
    const log = logs[name];
    if (log === undefined) continue;
    await mkdir(join(dataDir, 'log'), { recursive: true });
    await writeFile(join(dataDir, segmentName(1)), log);
    const state = { currentTerm: term(3), votedFor: null, abstainThrough: logIndex(0), startCount: 1 };
    await writeFile(join(dataDir, 'state'), encodeHardState(state));
    await writeFile(join(dataDir, 'commit'), encodeCommitHint(logIndex(hints[name] ?? 0)));
  }
}

const writeParted = (dir: string) =>
  writeCluster(dir, Object.fromEntries(Object.entries(PARTED).map(([name, log]) => [name, encodeFrames(log)])), {
    node1: 3,
    node2: 3,
  });

const writeDamaged = (dir: string) =>
  writeCluster(
    dir,
    { node1: encodeFrames(WHOLE), node2: damaged(3), node3: encodeFrames(WHOLE) },
    { node1: 6, node2: 6, node3: 6 },
  );

const writeDamagedPastCommit = (dir: string) => writeCluster(dir, { node2: damaged(5) }, { node2: 4 });

/** The words of a command as a shell takes them apart. */
function wordsOf(call: string): readonly string[] {
  return (call.match(/'[^']*'|\S+/g) ?? []).map((word) => word.replaceAll("'", ''));
}

/** What the commands of an example write to a pipe, if they are typed in a directory. */
async function typed(example: string, cwd: string): Promise<string> {
  let shown = '';
  for (const [line, call = ''] of example.matchAll(/^\$ raft (.*)$/gm)) {
    const { stdout, stderr } = await raft(wordsOf(call), { cwd });
    shown += `${line}\n${stdout}${stderr}`;
  }
  return shown.replaceAll(`${cwd}/`, './');
}

/** What a command shows on a terminal, where it names nodes and fits changes to the width. */
async function runOnTerminal({ command }: ConsoleExample, cwd: string, columns: number): Promise<string> {
  const terminal = new PtyTerminal(wordsOf(command).slice(1), { columns, rows: 100, cwd, env: { TZ: 'UTC' } });
  try {
    const screen = await terminal.shows(/^ended with/m);
    return screen.slice(0, screen.search(/^ended with/m)).replaceAll(`${cwd}/`, './');
  } finally {
    terminal.close();
  }
}

/** So wide that no line is wrapped, whatever the length of the temporary directory's path. */
const WIDE = 500;

const EXAMPLES = [
  ['blame', writeDamaged, WIDE],
  ['blame-json', writeDamaged, 80],
  ['state', writeDamaged, WIDE],
  ['bisect', writeDamaged, WIDE],
  ['verify', writeDamaged, WIDE],
  ['repair', writeDamaged, WIDE],
  ['repair-apply', writeDamaged, WIDE],
  ['truncate', writeDamagedPastCommit, WIDE],
  ['diff', writeParted, WIDE],
  ['stats', writeDamaged, WIDE],
] as const;

const findExamples = (name: string) => findConsoleExamples(`\`\`\`console\n${exampleIn(DOCUMENT, name)}\`\`\``);

describe('docs/guides/logs.md', () => {
  it.each(EXAMPLES)('shows what the commands of example %s print', async (name, write, columns) => {
    const directory = temporaryDirectory();
    await write(directory);
    for (const example of findExamples(name)) {
      const printed = await runOnTerminal(example, directory, columns);
      if (/^\.\.\.$/m.test(example.shown)) expectShown(printed, example);
      else expect(printed).toBe(example.shown);
    }
  });

  it('has no other examples with output', () => {
    expect(findConsoleExamples(DOCUMENT)).toEqual(EXAMPLES.flatMap(([name]) => findExamples(name)));
  });

  it('shows the state as the inspector does', () => {
    const frame = readFileSync(join(ROOT, 'test/cli/tui/frames/80x24-state.txt'), 'utf8');
    expect(frame).toContain(exampleIn(DOCUMENT, 'state-pane'));
  });
});

const STATS_EXAMPLE = `\
$ raft log stats segment.log --where 'op == "put"'
segment.log: 2 entries, 229 B in one file, index 2 to 4

by kind
  command  2 entries      229 B 100%  ██████████████████████████████

by operation
  put  2 entries      229 B 100%  ██████████████████████████████

by key prefix
  (none)  2 entries      229 B 100%  ██████████████████████████████

busiest keys
  greeting  2 writes      229 B  value 5 B -> 7 B

keys that grew most
  greeting  2 writes      229 B  value 5 B -> 7 B

by term
  1  1 entry      100 B  44%  ███████████████████████▎        index 2 to 2
  2  1 entry      129 B  56%  ██████████████████████████████  index 4 to 4

by command size, in bytes
  64 to 127  2 entries      229 B 100%  ██████████████████████████████

largest commands
       105 bytes  index 4, term 2  put "greeting" = "goodbye"
        76 bytes  index 2, term 1  put "greeting" = "hello"
`;

it('raft log stats prints each breakdown of the selected entries', async () => {
  const directory = temporaryDirectory();
  await writeFileLog(directory);
  expect((await typed(STATS_EXAMPLE, directory)).trimEnd()).toBe(STATS_EXAMPLE.trimEnd());
});
