import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { createLogSource } from '../../../src/inspect/log/create-source.ts';
import { locateAnyLog } from '../../../src/inspect/open/locate-any.ts';
import { bisectLog, compileBisectCondition } from '../../../src/inspect/tools/history/bisect.ts';

describe('the first entry that makes a condition true', () => {
  it.each([
    [
      'etcd/kubernetes',
      'state["/registry/pods/default/web-1"].contains("Running")',
      { row: { index: '13' }, changes: [{ words: 'phase: Pending -> Running' }], gaps: [] },
    ],
    [
      'raft-boltdb/consul.db',
      'size(state) == 2',
      { changes: [{ before: null, words: expect.stringMatching(/^created: /) }], gaps: [] },
    ],
    // A snapshot in the middle has the keys from before the log. No entry has made them there.
    ['consul', 'size(state) > 50', { type: 'none', heldBefore: true }],
    ['consul', 'size(state) > 500', { type: 'none', heldBefore: false }],
    // Its first entries are gone.
    [
      'etcd/restored',
      'size(state) > 0',
      {
        gaps: [
          expect.stringContaining('begins with a restore'),
          expect.stringMatching(/^The state after index \d+ is not known\./),
        ],
      },
    ],
  ])('is found in the log of another system: %s', async (name, condition, expected) => {
    const location = await locateAnyLog(join(import.meta.dirname, '../fixtures', name));
    expect(await bisectLog(createLogSource(location), await compileBisectCondition(condition))).toMatchObject(expected);
  });
});
