import { expect, it } from 'vitest';
import { createLogSource } from '../../src/inspect/log/create-source.ts';
import { type LogLocation, locateLog } from '../../src/inspect/log/locate.ts';
import { replayLog, startReplay } from '../../src/inspect/log/replay/replay.ts';
import { verifySnapshots } from '../../src/inspect/log/snapshot-file.ts';
import { verifyLog } from '../../src/inspect/log/verify.ts';
import { readKeyHistory } from '../../src/inspect/tools/history/blame.ts';
import { StateTimeline } from '../../src/inspect/tools/history/state-timeline.ts';
import { concatBytes } from '../../src/lib/bytes.ts';
import { encodeFrames } from '../../src/logfmt/frame.ts';
import { encodeSnapshot } from '../../src/logfmt/snapshot.ts';
import { KvMachine } from '../../src/machines/kv/kv-machine.ts';
import { toMachine } from '../../src/machines/to-machine.ts';
import { logIndex, term } from '../../src/raft/model/brands.ts';
import { createConfiguration } from '../../src/raft/model/configuration.ts';
import { SessionMachine } from '../../src/raft/sessions/session-machine.ts';
import { entriesOf } from './entries.ts';
import { collect, segmentName, TempDir } from './temp-dir.ts';

const ENTRIES = entriesOf(Array.from({ length: 9 }, (_, i) => [1, `put key-${i % 3} ${i + 1}`]));

/** A data directory whose log starts at entry 5, with the state after entry 6. */
async function compactedLog(dir: TempDir): Promise<LogLocation> {
  const machine = new SessionMachine(toMachine(new KvMachine()));
  for (const { index, command } of ENTRIES.slice(0, 6)) machine.apply(index, command);
  const configuration = { index: logIndex(0), configuration: createConfiguration({ voters: [] }) };
  const info = { clusterId: 'cluster', index: logIndex(6), term: term(1), timeMs: null, configuration };
  const file = concatBytes([...encodeSnapshot(info, machine.snapshot() ?? [])]);
  await dir.write('snapshots/00000000000000000006.snapshot', file);
  await dir.write(segmentName(5), encodeFrames(ENTRIES.slice(4)));
  return await locateLog(dir.path);
}

async function stateAt(location: LogLocation, at?: bigint): Promise<string> {
  const replay = await startReplay(location, { at });
  await collect(replayLog(location, replay, { at }));
  return replay
    .listItems()
    .map(({ key, value, index }) => `${key}=${value}@${index}`)
    .join(' ');
}

it('a log that continues from a snapshot is whole, and has the same state as the complete one', async () => {
  await using dir = await TempDir.make();
  const location = await compactedLog(dir);
  expect(await collect(verifyLog(location))).toMatchObject([{ ok: true, first: { index: '5' }, problems: [] }]);
  expect(await collect(verifySnapshots(dir.path))).toMatchObject([{ snapshotOf: '6', ok: true }]);
  expect(await stateAt(location)).toBe('key-0=7@7 key-1=8@8 key-2=9@9');
  expect(await stateAt(location, 7n)).toBe('key-0=7@7 key-1=5@5 key-2=6@6');
  await expect(stateAt(location, 5n)).rejects.toMatchObject({ code: 'unsupported' });
});

it('the changes of a key begin with its value in the snapshot', async () => {
  await using dir = await TempDir.make();
  const location = await compactedLog(dir);
  const history = await readKeyHistory(createLogSource(location), 'key-1');
  expect(history.startIndex).toBe(6n);
  expect(await collect(history.changes)).toMatchObject([{ index: '8', before: '5', after: '8' }]);
});

it('the inspector shows the state from the snapshot on', async () => {
  await using dir = await TempDir.make();
  const location = await compactedLog(dir);
  let hasNews = () => {};
  const timeline = new StateTimeline(location, { logName: 'node1', onUpdate: () => hasNews() });
  const answerAt = async (index: bigint) => {
    for (;;) {
      const news = new Promise<void>((resolve) => {
        hasNews = resolve;
      });
      const answer = timeline.requestState({ index, term: 1n });
      if (answer.type !== 'replaying') return answer;
      await news;
    }
  };
  expect(await answerAt(8n)).toMatchObject({
    type: 'state',
    keyCount: 3,
    changes: [{ key: 'key-1', before: '5' }],
  });
  expect(await answerAt(6n)).toMatchObject({
    type: 'state',
    items: [{ value: '4' }, { value: '5' }, { value: '6' }],
  });
  expect(await answerAt(5n)).toMatchObject({ type: 'refused' });
  timeline.close();
});

it('a damaged snapshot is reported', async () => {
  await using dir = await TempDir.make();
  await compactedLog(dir);
  await dir.write('snapshots/00000000000000000006.snapshot', new Uint8Array(100));
  expect(await collect(verifySnapshots(dir.path))).toMatchObject([{ snapshotOf: '6', ok: false }]);
});
