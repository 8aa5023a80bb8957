import { expect, it } from 'vitest';
import { ChangeWindow } from '../../../../src/inspect/log/replay/change-window.ts';
import { encodeFrames } from '../../../../src/logfmt/frame.ts';
import { encodePayload } from '../../../../src/raft/model/entry.ts';
import { LEASE_LEVEL } from '../../../../src/raft/model/level.ts';
import { entriesOf, TIME_MS } from '../../../inspect/entries.ts';
import { TempDir } from '../../../inspect/temp-dir.ts';
import { open } from './open-screen.ts';

it.each(['expire', 'release'])('names the keys that the entry "%s lease" deleted', async (op) => {
  await using dir = await TempDir.make();
  const changes = ['a', 'b'].map((key) => ({ op: 'put', key, value: 'x' }));
  const commands = [
    { op: 'txn', conditions: [], changes, ttlMs: 1_000 },
    { op, lease: 2 },
    { op, lease: 2 },
  ].map((command, i) => ({ session: 1, sequence: i + 1, text: JSON.stringify(command) }));
  const contents = [encodePayload({ kind: 'level', timeMs: TIME_MS, level: LEASE_LEVEL }), ...commands];
  const log = await dir.write('a.log', encodeFrames(entriesOf(contents.map((content) => [1, content]))));

  const screen = await open(log, '3Go');

  expect(screen.frame).toMatch(/keys +"a", "b" .*\n.*key +b \(2 of 2.*\n.*effect +DELETED/);
  await screen.press('C');
  expect(screen.at).toBe('2');
  await screen.press('G');
  expect(screen.frame).not.toContain('effect');
});

it('keeps all keys of an entry whose changes exceed the memory limit', () => {
  const window = new ChangeWindow<null>(1n, 1);

  for (const key of ['a', 'b']) window.add({ key, index: 1n, item: null, valueBytes: 0 });

  expect([window.containsIndex(1n), window.listKeys(1n)]).toEqual([true, ['a', 'b']]);
});
