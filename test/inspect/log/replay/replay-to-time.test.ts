import { describe, expect, it } from 'vitest';
import { type LogLocation, locateLog } from '../../../../src/inspect/log/locate.ts';
import { startReplayToTime } from '../../../../src/inspect/log/replay/replay-to-time.ts';
import { concatBytes } from '../../../../src/lib/bytes.ts';
import { encodeFrames } from '../../../../src/logfmt/frame.ts';
import { encodeSnapshot } from '../../../../src/logfmt/snapshot.ts';
import { KvMachine } from '../../../../src/machines/kv/kv-machine.ts';
import { toMachine } from '../../../../src/machines/to-machine.ts';
import { logIndex, term } from '../../../../src/raft/model/brands.ts';
import { createConfiguration } from '../../../../src/raft/model/configuration.ts';
import { SessionMachine } from '../../../../src/raft/sessions/session-machine.ts';
import { type Content, entriesOf, NOOP } from '../../entries.ts';
import { segmentName, TempDir } from '../../temp-dir.ts';

/** A minute of one hour. */
function at(minute: number): Date {
  return new Date(Date.UTC(2026, 11, 21, 10, minute));
}

function noopAt(minute: number): Content {
  return { ...NOOP, timeMs: at(minute).getTime() };
}

async function logOf(dir: TempDir, contents: readonly Content[], first = 1): Promise<LogLocation> {
  const entries = entriesOf(
    contents.map((content) => [1, content]),
    first,
  );
  await dir.write(segmentName(first), encodeFrames(entries));
  return await locateLog(dir.path);
}

describe('the state at a time', () => {
  it.each([
    [9, 0n],
    [10, 2n],
    [15, 2n],
    [20, 3n],
    [59, 3n],
  ])('in minute %d ends before the first later entry', async (minute, index) => {
    await using dir = await TempDir.make();
    const location = await logOf(dir, [noopAt(10), 'put a 1', noopAt(20)]);
    expect(await startReplayToTime(location, at(minute))).toMatchObject({ at: index });
  });

  it('is refused where the clock went back over it, with each index that it can be', async () => {
    await using dir = await TempDir.make();
    const location = await logOf(dir, [noopAt(10), noopAt(20), noopAt(12), 'put a 1', noopAt(30)]);
    await expect(startReplayToTime(location, at(15))).rejects.toMatchObject({
      code: 'usage',
      message: expect.stringContaining('more than once in the log: after index 1, 4.'),
    });
    expect(await startReplayToTime(location, at(25))).toMatchObject({ at: 4n });
  });

  it('is refused if no entry has a time', async () => {
    await using dir = await TempDir.make();
    const location = await logOf(dir, ['put a 1']);
    await expect(startReplayToTime(location, at(15))).rejects.toMatchObject({ code: 'usage' });
  });

  it('is known from the time of the snapshot on', async () => {
    await using dir = await TempDir.make();
    const machine = new SessionMachine(toMachine(new KvMachine()));
    const configuration = { index: logIndex(0), configuration: createConfiguration({ voters: [] }) };
    const position = { index: logIndex(6), term: term(1), timeMs: at(10).getTime() };
    const info = { clusterId: 'cluster', ...position, configuration };
    const file = concatBytes([...encodeSnapshot(info, machine.snapshot() ?? [])]);
    await dir.write('snapshots/00000000000000000006.snapshot', file);
    const location = await logOf(dir, [noopAt(20)], 7);
    expect(await startReplayToTime(location, at(10))).toMatchObject({ at: 6n });
    await expect(startReplayToTime(location, at(9))).rejects.toMatchObject({ code: 'unsupported' });
    // The snapshot's time came from a clock that was ahead.
    const corrected = await logOf(dir, [noopAt(2), noopAt(4)], 7);
    expect(await startReplayToTime(corrected, at(3))).toMatchObject({ at: 7n });
  });
});
