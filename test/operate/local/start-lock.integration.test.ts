import { expect, it, vi } from 'vitest';
import { withStartLock } from '../../../src/operate/local/start-lock.ts';
import { eventually } from '../../support/eventually.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';

it('a start says once that it waits for another, and only then', async () => {
  const dir = temporaryDirectory();
  const note = vi.fn();

  const { second } = await withStartLock(dir, expect.unreachable, async () => {
    const second = withStartLock(dir, note, async () => 'started');
    await eventually('the second start waits', () => note.mock.calls[0]);
    return { second };
  });

  expect(await second).toBe('started');
  expect(note.mock.calls).toEqual([[`Waiting for another command that is starting the cluster in ${dir}.`]]);
});
