import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { expect, it } from 'vitest';
import { encodeFrames } from '../../../src/logfmt/frame.ts';
import { entriesOf, NOOP } from '../../inspect/entries.ts';
import { TempDir } from '../../inspect/temp-dir.ts';
import { raft } from './runner.ts';

const QUEUE_URL = new URL('../../fixtures/machines/queue.js', import.meta.url);
const LOG = encodeFrames(
  entriesOf([
    [1, NOOP],
    [1, 'queue:enable add remove'],
    [1, 'queue.add "mail"'],
    [1, 'queue.remove 1'],
  ]),
);

it('state and bisect replay a machine file, whose console stays out of the JSON', async () => {
  await using dir = await TempDir.make();
  const log = await dir.write('queue.log', LOG);
  const file = join(dir.path, 'noisy.mjs');
  await writeFile(file, `export { default } from '${QUEUE_URL}'; console.log('noise');`);

  const [state, bisect] = await Promise.all([
    raft(['log', 'state', log, '--machine', file, '--at', '3', '--json']),
    raft(['log', 'bisect', log, '--machine', file, '--when', '1 in state.jobs', '--json']),
  ]);

  expect(JSON.parse(state.stdout)).toMatchObject({ index: '3', machine: 'queue', state: { next: 2 } });
  expect(state.stderr).toContain('noise');
  expect(JSON.parse(bisect.stdout)).toMatchObject({ index: '3', keys: null });
});

it('the tools refuse a missing or a wrong machine', async () => {
  await using dir = await TempDir.make();
  const log = await dir.write('queue.log', LOG);
  const kvLog = await dir.write('kv.log', encodeFrames(entriesOf([[1, 'put a b']])));

  const [blame, inspect] = await Promise.all([
    raft(['log', 'blame', 'a', log]),
    raft(['log', 'inspect', kvLog, '--machine', fileURLToPath(QUEUE_URL)]),
  ]);

  expect([blame.code, inspect.code]).toEqual([78, 78]);
  expect(blame.stderr).toContain('--machine FILE');
  expect(inspect.stderr).toMatch(/"kv".*"queue"/s);
});
