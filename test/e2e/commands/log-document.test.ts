import { readFileSync } from 'node:fs';
import { mkdir, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { encodeFrames } from '../../../src/logfmt/frame.ts';
import { encodeCommitHint, encodeHardState } from '../../../src/logfmt/records.ts';
import { createCluster } from '../../../src/operate/local/cluster-file.ts';
import { logIndex, term } from '../../../src/raft/model/brands.ts';
import { exampleIn, ROOT, readDocument } from '../../docs/markdown.ts';
import { type Content, entriesOf, NOOP } from '../../inspect/entries.ts';
import { segmentName } from '../../inspect/temp-dir.ts';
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

const WHOLE = entriesOf([
  [1, NOOP],
  ...['hello', 'good day', 'again', 'once more'].map(
    (value, at) => [1, inSession(at + 1, `put greeting ${value}`)] as const,
  ),
]);

/** The same as bytes, with a bit flipped in the command of index 3. */
function damaged(): Uint8Array {
  const bytes = encodeFrames(WHOLE);
  const last = encodeFrames(WHOLE.slice(0, 3)).length - 1;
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

const writeDamaged = (dir: string) => writeCluster(dir, { node1: encodeFrames(WHOLE), node2: damaged() }, { node1: 5 });

/** The words of a command as a shell takes them apart. */
function wordsOf(call: string): readonly string[] {
  return (call.match(/'[^']*'|\S+/g) ?? []).map((word) => word.replaceAll("'", ''));
}

/** What a terminal shows where the commands of an example are typed in a directory. */
async function typed(example: string, cwd: string): Promise<string> {
  let shown = '';
  for (const [line, call = ''] of example.matchAll(/^\$ raft (.*)$/gm)) {
    const { stdout, stderr } = await raft(wordsOf(call), { cwd });
    shown += `${line}\n${stdout}${stderr}`;
  }
  return shown.replaceAll(`${cwd}/`, './');
}

describe('docs/guides/logs.md', () => {
  it.each([
    ['diff', writeParted],
    ['repair', writeDamaged],
    ['state', writeFileLog],
    ['blame', writeFileLog],
  ])('shows what the commands of example %s print', async (name, write) => {
    const directory = temporaryDirectory();
    await write(directory);
    const example = exampleIn(DOCUMENT, name);
    expect(await typed(example, directory)).toBe(example);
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
