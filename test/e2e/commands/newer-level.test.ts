import { readdirSync } from 'node:fs';
import { Readable } from 'node:stream';
import { expect, it, onTestFinished } from 'vitest';
import { Replay } from '../../../src/inspect/log/replay/replay.ts';
import { concatBytes } from '../../../src/lib/bytes.ts';
import { encodeFrames } from '../../../src/logfmt/frame.ts';
import { encodeSnapshot } from '../../../src/logfmt/snapshot.ts';
import { writeBackupSnapshot, writeEntriesFile } from '../../../src/operate/backup/files.ts';
import { logIndex, term } from '../../../src/raft/model/brands.ts';
import { createConfiguration } from '../../../src/raft/model/configuration.ts';
import { encodePayload } from '../../../src/raft/model/entry.ts';
import { LEVEL_MAX } from '../../../src/raft/model/level.ts';
import { Inspected } from '../../cli/tui/inspected.ts';
import { entriesOf, NOOP, TIME_MS } from '../../inspect/entries.ts';
import { segmentName, TempDir } from '../../inspect/temp-dir.ts';
import { raft } from './runner.ts';

const NEWER_LEVEL = encodePayload({ kind: 'level', level: LEVEL_MAX + 1, timeMs: TIME_MS });
const NEWER_KIND = NEWER_LEVEL.with(8, 77);
const UNKNOWN = 'The state is unknown from index 3 on';

const REPLAYING = ['state .', 'blame k .', 'bisect . --when index==4', 'diff --keys .@2 .'];
const LISTING = ['inspect .', 'dump .', 'export .'];
const NOT_REPLAYING = ['stats', 'verify', 'repair'];
const ONLY_FOR_ETCD = ['salvage', 'undelete'];

const createEntries = (third: Uint8Array) =>
  entriesOf([NOOP, 'put k early', third, 'put k late'].map((each) => [1, each]));
const run = (dir: TempDir, command: string) => raft(command.split(' '), { cwd: dir.path });

function encodeEmptySnapshot(index: number, level: number): Uint8Array {
  const configuration = { index: logIndex(0), configuration: createConfiguration({ voters: [] }) };
  const info = { clusterId: 'c', index: logIndex(index), term: term(1), timeMs: null, level, configuration };
  return concatBytes([...encodeSnapshot(info, [new Replay().serializeState()])]);
}

async function expectRefusal(dir: TempDir, command: string): Promise<void> {
  expect(await run(dir, command), command).toMatchObject({ code: 78, stderr: expect.stringContaining(UNKNOWN) });
}

it('every log command that replays stops at an unknown level, and all entries can be listed', async () => {
  const covered = [...REPLAYING, ...LISTING, ...NOT_REPLAYING, ...ONLY_FOR_ETCD].map(
    (each) => `${each.split(' ')[0]}.ts`,
  );
  expect(new Set(readdirSync(new URL('../../../src/commands/log', import.meta.url)))).toEqual(new Set(covered));
  await using dir = await TempDir.make();
  await dir.write(segmentName(1), encodeFrames(createEntries(NEWER_LEVEL)));
  for (const command of REPLAYING) await expectRefusal(dir, `log ${command}`);
  for (const command of LISTING)
    expect(await run(dir, `log ${command}`), command).toMatchObject({
      code: 0,
      stdout: expect.stringContaining('late'),
    });
  expect(await run(dir, 'log state . --at 2')).toMatchObject({ code: 0, stdout: expect.stringContaining('early') });
});

it('no replay starts from a snapshot of an unknown level', async () => {
  await using dir = await TempDir.make();
  await dir.write('snapshots/00000000000000000003.snapshot', encodeEmptySnapshot(3, LEVEL_MAX + 1));
  await dir.write(segmentName(4), encodeFrames(createEntries(NEWER_LEVEL).slice(3)));
  await expectRefusal(dir, 'log state .');
});

it('a backup can be replayed only up to an unknown level', async () => {
  await using dir = await TempDir.make();
  const after = await writeBackupSnapshot(dir.path, Readable.from([encodeEmptySnapshot(1, LEVEL_MAX)]));
  const entries = createEntries(NEWER_LEVEL).slice(1);
  await writeEntriesFile(dir.path, { after, entries, frames: encodeFrames(entries), stateHash: undefined });
  const restore = 'snapshot restore . --output restored --peers 1=http://127.0.0.1:1';
  for (const command of ['backup verify .', 'log state .', restore]) await expectRefusal(dir, command);
  expect(await run(dir, `${restore} --index 2`)).toMatchObject({ code: 0 });
});

it.each([
  ['level', NEWER_LEVEL],
  ['kind of entry', NEWER_KIND],
])('the viewer shows no effect and no state after an unknown %s', async (_, third) => {
  await using dir = await TempDir.make();
  const view = await Inspected.open(await dir.write('a.log', encodeFrames(createEntries(third))), {
    columns: 200,
    rows: 40,
  });
  onTestFinished(() => view.close());
  await view.press('G');
  expect(view.frame).toMatch(new RegExp(`effect +${UNKNOWN}`));
  await view.press('s');
  expect(view.frame).toMatch(new RegExp(`No state.*\\n.*${UNKNOWN}`));
  await view.press('kk');
  expect(view.frame).toContain('State after index 2');
});
