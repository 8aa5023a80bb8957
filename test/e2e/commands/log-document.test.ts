import { mkdir, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { encodeUtf8 } from '../../../src/lib/bytes.ts';
import { encodeFrames } from '../../../src/logfmt/frame.ts';
import { encodeCommitHint, encodeHardState } from '../../../src/logfmt/records.ts';
import { createCluster } from '../../../src/operate/local/cluster-file.ts';
import { logIndex, term } from '../../../src/raft/model/brands.ts';
import { encodePayload } from '../../../src/raft/model/entry.ts';
import { exampleIn, readDocument } from '../../docs/markdown.ts';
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
  ['blame', writeDamaged],
  ['state', writeDamaged],
  ['bisect', writeDamaged],
  ['verify', writeDamaged],
  ['repair', writeDamaged],
  ['diff', writeParted],
] as const;

const parseTranscript = (transcript: string) => findConsoleExamples(`\`\`\`console\n${transcript}\`\`\``);

async function checkTranscript(
  transcript: string,
  write: (dir: string) => Promise<void>,
  columns: number,
): Promise<void> {
  const directory = temporaryDirectory();
  await write(directory);
  for (const example of parseTranscript(transcript)) {
    const printed = await runOnTerminal(example, directory, columns);
    if (/^\.\.\.$/m.test(example.shown)) expectShown(printed, example);
    else expect(printed).toBe(example.shown);
  }
}

describe('docs/guides/logs.md', () => {
  it.each(EXAMPLES)('shows what the commands of example %s print', (name, write) =>
    checkTranscript(exampleIn(DOCUMENT, name), write, WIDE),
  );

  it('has no other examples with output', () => {
    expect(findConsoleExamples(DOCUMENT)).toEqual(
      EXAMPLES.flatMap(([name]) => parseTranscript(exampleIn(DOCUMENT, name))),
    );
  });
});

it.each([
  [
    'blame shows only the differing part of a long value',
    writeDamaged,
    80,
    `\
$ raft log blame config/db node1
   index    term  time                 op      change
       3       1  2026-01-31 12:01:00  put     by ann
          (none) -> {"host":"db-1","port":5432,"pool":10}
       5       1  2026-01-31 12:03:00  put     by deploy-bot
            …
              "port": 5432,
          -   "pool": 10
          +   "pool": 50
            }
`,
  ],
  [
    'repair --apply names the original that it keeps',
    writeDamaged,
    WIDE,
    `\
$ raft log repair node2 --from node1 --apply
node2: the log can be repaired:
  fill  00000000000000000001.log offset 183: take index 3 from the other log (both logs have entry 2 from term 1 and entry 4 from term 1)
repaired ./raft-data/node2/log/00000000000000000001.log; the original is kept as ./raft-data/node2/log/00000000000000000001.log.damaged-1
The log is repaired.
Next:
  raft cluster start node2
`,
  ],
  [
    'repair lists what a truncation would lose',
    writeDamagedPastCommit,
    WIDE,
    `\
$ raft log repair node2
node2: the log can be repaired:
  cut   00000000000000000001.log offset 506: everything from index 5 on (checksum-mismatch: entry 5 has a bad checksum)
  until the node regains the entries up to 6, it will not campaign, and will vote as if it still had them
what would be lost:
       506  !! checksum-mismatch: entry 5 has a bad checksum (188 bytes, fatal)
       694         6       1  2026-01-31 12:04:00       114  delete    "config/limit"
total: 1 entry, index 6 to 6; 1 damaged range
Nothing was changed. To apply this plan:
  raft log repair ./raft-data/node2 --apply
`,
  ],
  [
    'stats names the clients',
    writeDamaged,
    WIDE,
    `\
$ raft log stats node1
./raft-data/node1: 6 entries, 832 B in one file, index 1 to 6
...
by key prefix
  config/  5 entries      791 B 100%  ██████████████████████████████  ann 3, deploy-bot 2

by client
  ann         3 entries      465 B  59%  ██████████████████████████████
  deploy-bot  2 entries      326 B  41%  █████████████████████

busiest keys
  config/limit  3 writes      422 B  value 3 B
  config/db     2 writes      369 B  value 37 B
...
`,
  ],
])('raft log %s', (_, write, columns, transcript) => checkTranscript(transcript, write, columns));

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
