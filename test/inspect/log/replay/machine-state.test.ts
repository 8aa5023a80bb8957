import { expect, it, onTestFinished } from 'vitest';
import { type LogLocation, locateLog } from '../../../../src/inspect/log/locate.ts';
import { readMachineState, renderMachineState } from '../../../../src/inspect/log/replay/machine-state.ts';
import { replayLog, startReplay } from '../../../../src/inspect/log/replay/replay.ts';
import { loadSnapshot } from '../../../../src/inspect/log/snapshot-file.ts';
import { bisectMachineLog } from '../../../../src/inspect/tools/history/bisect.ts';
import { StateTimeline } from '../../../../src/inspect/tools/history/state-timeline.ts';
import { computeSnapshotStats } from '../../../../src/inspect/tools/report/snapshot-stats.ts';
import { computeLogStats } from '../../../../src/inspect/tools/report/stats.ts';
import { requirePresent } from '../../../../src/lib/assert.ts';
import { concatBytes } from '../../../../src/lib/bytes.ts';
import { encodeFrames } from '../../../../src/logfmt/frame.ts';
import { computeJsonChecksum, encodeJsonFile } from '../../../../src/logfmt/json-file.ts';
import { encodeSnapshot } from '../../../../src/logfmt/snapshot.ts';
import { EchoMachine } from '../../../../src/machines/echo-machine.ts';
import { toDefinedType } from '../../../../src/machines/machine-type.ts';
import { logIndex, term } from '../../../../src/raft/model/brands.ts';
import { createConfiguration } from '../../../../src/raft/model/configuration.ts';
import { STARTUP_FILE } from '../../../../src/raft/storage/layout.ts';
import { queue } from '../../../support/queue-machine.ts';
import { seatsV2 } from '../../../support/seats.ts';
import { entriesOf, NOOP, TIME_MS } from '../../entries.ts';
import { collect, segmentName, TempDir } from '../../temp-dir.ts';

const machine = toDefinedType(queue);
const SNAPSHOT = 'snapshots/00000000000000000003.snapshot';
const ENTRIES = entriesOf([
  [1, NOOP],
  [1, 'queue:enable add remove'],
  [1, { session: 1, sequence: 1, text: 'queue.add "mail"' }],
  [1, { session: 1, sequence: 1, text: 'queue.add "mail"' }],
  [1, { session: 1, sequence: 2, text: 'queue.add "fax"', timeMs: TIME_MS + 2000 }],
  [1, 'queue.remove 1'],
]);
const AFTER_MAIL = { next: 2, jobs: { $map: [[1, 'mail']] } };

const writeLog = async (dir: TempDir) => locateLog(await dir.write('queue.log', encodeFrames(ENTRIES)));

/** Writes a data directory whose log starts at entry 4. */
async function writeCompactedLog(dir: TempDir) {
  const location = await writeLog(dir);
  const replay = await startReplay(location, { machine });
  await collect(replayLog(location, replay, { at: 3n }));
  const configuration = { index: logIndex(0), configuration: createConfiguration({ voters: [] }) };
  const info = { clusterId: 'cluster', index: logIndex(3), term: term(1), timeMs: TIME_MS, configuration };
  await dir.write(SNAPSHOT, concatBytes([...encodeSnapshot(info, [replay.serializeState()])]));
  await dir.write(segmentName(4), encodeFrames(ENTRIES.slice(3)));
  return await locateLog(dir.path);
}

it.each([writeLog, writeCompactedLog])('gives the state at an index or time to its own machine (%#)', async (write) => {
  await using dir = await TempDir.make();
  const location = await write(dir);

  for (const at of [4n, new Date(TIME_MS + 1000)])
    expect(await readMachineState(location, { machine, at })).toMatchObject({ content: { state: AFTER_MAIL } });
  await expect(startReplay(location)).rejects.toThrow(/"queue".*--machine FILE/);
  const other = toDefinedType({ ...queue, name: 'bank' });
  await expect(startReplay(location, { machine: other })).rejects.toThrow(/"queue", not of the machine "bank"/);
});

it('knows a plain machine by the settings of its node, and gives its hash', async () => {
  await using dir = await TempDir.make();
  const settings = { machine: 'custom' };
  await dir.write(STARTUP_FILE, encodeJsonFile({ ...settings, checksum: computeJsonChecksum(settings) }));
  await dir.write(segmentName(1), encodeFrames(entriesOf([[1, 'put a b']])));
  const location = await locateLog(dir.path);
  const plain = { name: 'custom', create: () => Object.assign(new EchoMachine(), { hash: () => 7 }) };

  await expect(startReplay(location)).rejects.toThrow('--machine FILE');
  expect((await readMachineState(location, { machine: plain })).content).toEqual({ hash: 7 });
  await expect(bisectMachineLog(location, 'true', { machine: plain })).rejects.toThrow('defineMachine');
});

it('says that a state contains itself', async () => {
  await using dir = await TempDir.make();
  const add = (state: object) => void Object.assign(state, { self: state });
  const cyclic = toDefinedType({ ...queue, commands: { ...queue.commands, add } });

  await expect(readMachineState(await writeLog(dir), { machine: cyclic })).rejects.toThrow(/index 6.*contains itself/);
});

it('points to the given code, and not to the nodes, if a migration fails', async () => {
  await using dir = await TempDir.make();
  const entries = entriesOf([
    [1, 'seats:enable buy'],
    [1, 'seats:prepare 2 buy'],
    [1, 'seats:version 2 buy'],
  ]);
  const location = await locateLog(await dir.write('seats.log', encodeFrames(entries)));
  const failing = toDefinedType({ ...seatsV2, migrate: () => BigInt('x') });

  await expect(readMachineState(location, { machine: failing })).rejects.toMatchObject({
    code: 'machine-error',
    message: expect.stringMatching(/^Could not replay entry 3: .*Could not migrate/),
    suggestions: [expect.stringContaining('--machine')],
  });
});

it('spreads a long state over lines that are still JSON', () => {
  const state = { jobs: Array.from({ length: 20 }, (_, id) => [id, 'a\nb']) };
  const lines = renderMachineState({ state });

  expect(lines).toContain('    [3,"a\\nb"],');
  expect(JSON.parse(lines.join('\n'))).toEqual(state);
});

it.each([
  ['size(state.jobs) == 2', '5'],
  ['state.jobs[2] == "fax"', '5'],
  ['!(1 in state.jobs)', '6'],
  ['state.next + 1 == 3', '3'],
  ['state.jobs.exists(id, id > 1 && state.jobs[id] == "fax")', '5'],
  ['op == "queue.remove" && text.endsWith("1")', '6'],
  ['1 in state.set && state.frozen[0] + 1 == 2 && index == 2', '2'],
  ['state.frozen[1] == 1', undefined],
])('bisect finds %s at %s', async (condition, index) => {
  await using dir = await TempDir.make();
  const state = () => ({ ...queue.state(), set: new Set([1]), frozen: Object.freeze([1]) });
  const result = await bisectMachineLog(await writeLog(dir), condition, {
    machine: toDefinedType({ ...queue, state }),
  });

  expect(result.type === 'found' ? result.row : undefined).toEqual(index && expect.objectContaining({ index }));
});

/** Returns a function that reads the state as the inspector does. */
function openTimeline(location: LogLocation, type = machine) {
  let onUpdate = () => {};
  const timeline = new StateTimeline(location, { logName: 'a', machine: type, onUpdate: () => onUpdate() });
  onTestFinished(() => timeline.close());
  return async (index: bigint) => {
    for (;;) {
      const result = timeline.requestState({ index, term: 1n });
      if (result.type !== 'replaying') return result.type === 'machine' ? JSON.parse(result.lines.join('')) : result;
      await new Promise<void>((resolve) => {
        onUpdate = resolve;
      });
    }
  };
}

it('the inspector goes forward, and back as far as the snapshot', async () => {
  await using dir = await TempDir.make();
  const readState = openTimeline(await writeCompactedLog(dir));

  expect(await readState(4n)).toEqual(AFTER_MAIL);
  expect(await readState(6n)).toEqual({ next: 3, jobs: { $map: [[2, 'fax']] } });
  expect(await readState(3n)).toEqual(AFTER_MAIL);
  expect(await readState(2n)).toMatchObject({ type: 'refused' });
});

it('the inspector shows each state in the shape of its version', async () => {
  await using dir = await TempDir.make();
  const entries = entriesOf([
    [1, NOOP],
    [1, 'seats:enable buy'],
    [1, 'seats.buy 6'],
    [1, 'seats:prepare 2 buy'],
    [1, 'seats:version 2 buy'],
  ]);
  const readState = openTimeline(
    await locateLog(await dir.write('seats.log', encodeFrames(entries))),
    toDefinedType(seatsV2),
  );

  expect(await readState(5n)).toEqual({ orders: { $map: [[3, 6]] }, credit: 1 });
  expect(await readState(4n)).toEqual({ orders: { $map: [[3, 6]] } });
  expect(await readState(1n)).toEqual({ orders: { $map: [] } });
});

it('statistics name the commands and the machine without its code', async () => {
  await using dir = await TempDir.make();
  const { operations } = await computeLogStats(await writeCompactedLog(dir));
  const snapshot = requirePresent(await loadSnapshot(`${dir.path}/${SNAPSHOT}`), 'the snapshot');

  expect(operations).toMatchObject([{ name: 'queue.add', entries: 2 }, { name: 'queue.remove' }]);
  expect(computeSnapshotStats(snapshot)).toMatchObject({ machine: 'queue', keys: null });
});
