import { expect, it } from 'vitest';
import { waitForBacklog } from '../../src/client/admin/wait-for-backlog.ts';
import type { Deadline } from '../../src/client/deadline.ts';
import { BacklogError, RaftError } from '../../src/lib/errors.ts';
import type { BacklogWait } from '../../src/raft/service.ts';

/** Asks a leader whose target never catches up. Returns each request, with the time that was left for it. */
async function listRequests(timeoutMs: number, roundTripMs: number) {
  let remainingMs = timeoutMs;
  const requests: [number, BacklogWait][] = [];
  const send = async (wait: BacklogWait, leftMs: number) => {
    requests.push([leftMs, wait]);
    if (wait.waitMs === undefined) throw new RaftError('unreachable', 'final');
    remainingMs -= wait.waitMs + roundTripMs;
    throw new BacklogError('again', { entries: 3, throughIndex: wait.throughIndex ?? 7 });
  };
  await expect(waitForBacklog(send, { getRemainingMs: () => remainingMs } as Deadline)).rejects.toThrow('final');
  return requests;
}

it('keeps the index of the first answer, and leaves the end of the time to the leader', async () => {
  expect(await listRequests(2_300, 0)).toEqual([
    [2_300, { waitMs: 500 }],
    [1_800, { waitMs: 500, throughIndex: 7 }],
    [1_300, { throughIndex: 7 }],
  ]);
});

it('sends a single request if the timeout is short', async () => {
  expect(await listRequests(1_000, 0)).toEqual([[1_000, {}]]);
});

it('sends the last request earlier on a slow link', async () => {
  expect((await listRequests(5_000, 1_000)).at(-1)).toEqual([3_500, { throughIndex: 7 }]);
});
